# Starts three nodes in three zones on one machine: docker compose -f packaging/compose.yaml up
# They are available at http://localhost:9324, 9325 and 9326. Clients need no access key, so do not publish these ports
# on addresses that other machines can reach.
# With `--profile regional` before `up`, http://localhost:9879 is one address that outlasts the loss of any of them.
# Run commands for the operator in a container: docker compose -f packaging/compose.yaml exec zonemq-1 zonemq status
x-node: &node
  image: zonemq
  # With `on-failure`, the nodes would stay down after a restart of Docker or of the machine.
  restart: unless-stopped
x-settings: &settings
  # The network of these containers is private, so the nodes need no key. For several machines, see docs/operate.md.
  ZONEMQ_CLUSTER_KEY: none
  # Clients need not sign, because the ports are published only on this machine.
  ZONEMQ_AUTH: "off"
  # Without this, each node would plan with all memory of the machine. It is enough for five million waiting messages.
  ZONEMQ_MEMORY_BUDGET: 2GiB
  # Taken from the shell, if it is set there. Callers from these networks can use the console: see docs/containers.md.
  ZONEMQ_ADMIN_FROM:
  ZONEMQ_MEMBERS: 1=a@zonemq-1:9324/zonemq-1:9424,2=b@zonemq-2:9324/zonemq-2:9424,3=c@zonemq-3:9324/zonemq-3:9424

services:
  # This node bootstraps. That can stay if it loses its volume: it creates a cluster only if all nodes are empty.
  zonemq-1:
    <<: *node
    environment: { <<: *settings, ZONEMQ_ID: 1 }
    ports: ["127.0.0.1:9324:9324"]
    volumes: ["zone-a:/data"]
  zonemq-2:
    <<: *node
    environment: { <<: *settings, ZONEMQ_ID: 2, ZONEMQ_BOOTSTRAP: "false" }
    ports: ["127.0.0.1:9325:9324"]
    volumes: ["zone-b:/data"]
  zonemq-3:
    <<: *node
    environment: { <<: *settings, ZONEMQ_ID: 3, ZONEMQ_BOOTSTRAP: "false" }
    ports: ["127.0.0.1:9326:9324"]
    volumes: ["zone-c:/data"]
  regional:
    <<: *node
    profiles: [regional]
    command: [router]
    environment: { ZONEMQ_NODES: "zonemq-1:9324,zonemq-2:9324,zonemq-3:9324", ZONEMQ_LISTEN: "0.0.0.0:9324" }
    ports: ["127.0.0.1:9879:9324"]

volumes: { zone-a: , zone-b: , zone-c: }

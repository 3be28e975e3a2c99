# Alerting rules for Prometheus. Each alert says what is wrong and what to do. See docs/monitor.md for the metrics.
# The durations and thresholds are starting points. Adjust them to your queues.
groups:
  - name: zonemq
    rules:
      - alert: ZonemqGroupIsDown
        # All nodes that respond agree. If only some cannot reach the group, ZonemqRequestsFail reports those.
        expr: max by (job, group) (sum by (job, group, instance) (zonemq_group_state{state=~"available|degraded"})) == 0
        for: 30s
        labels: { severity: page }
        annotations:
          summary: "Group {{ $labels.group }} of {{ $labels.job }} serves no requests"
          action: "Run `zonemq status --endpoint` with the address of any node. It names the affected queues, and says what to do. Group 0 holds the members and access keys, and without queue groups all queues."

      - alert: ZonemqGroupIsDegraded
        expr: min by (job, group) (zonemq_group_state{state="degraded"}) == 1
        for: 10m
        labels: { severity: ticket }
        annotations:
          summary: "Group {{ $labels.group }} of {{ $labels.job }} tolerates fewer failures than it should, or refuses sends"
          action: "Run `zonemq status --endpoint` with the address of any node, and do what it says."

      - alert: ZonemqServesNobody
        expr: sum by (job, instance) (zonemq_group_state{state=~"available|degraded"}) == 0
        for: 30s
        labels: { severity: page }
        annotations:
          summary: "{{ $labels.instance }} reaches no group with a majority, and cannot serve requests"
          action: "Run `zonemq status --endpoint` with the address of any node, and do what it says."

      - alert: ZonemqClusterIsGone
        # A job is a cluster if a node has responded in it within a day, even if its targets have vanished since, or if
        # it is called zonemq. The line with ALERTS keeps the alert after that day, as long as the job has targets.
        expr: |
          count by (job) (
            max_over_time(zonemq_build_info[1d])
              or up{job="zonemq"}
              or (up and on (job) ALERTS{alertname="ZonemqClusterIsGone"})
          )
            unless on (job) zonemq_build_info
        for: 2m
        labels: { severity: page }
        annotations:
          summary: "No node of {{ $labels.job }} responds, or Prometheus no longer finds any"
          action: "Start the nodes. Their logs show why they stopped. If they run, check the network and the targets of Prometheus. If you have retired this cluster or renamed its job, silence this alert for a day."

      - alert: ZonemqNodeIsAway
        expr: up{job="zonemq"} == 0 or (up == 0 and on (job) max_over_time(zonemq_build_info[1d]))
        for: 2m
        labels: { severity: page }
        annotations:
          summary: "{{ $labels.instance }} does not respond"
          action: "Restart this node. Its log shows why it stopped. `zonemq status --endpoint` with the address of another node shows whether all queues are still served, and what to do if this node is destroyed."

      - alert: ZonemqChannelIsStalled
        expr: max by (job, group) (zonemq_channel_oldest_message_seconds) > 60
        labels: { severity: ticket }
        annotations:
          summary: "Messages of group {{ $labels.group }} have waited for another group for over a minute"
          action: "They are safe, but publishes fail once 64 MiB wait. `zonemq status` shows which group is down, or refuses sends."

      - alert: ZonemqRequestsFail
        expr: |
          sum by (instance) (rate(zonemq_requests_total{outcome=~"ServiceUnavailable|InternalFailure"}[5m]))
            / sum by (instance) (rate(zonemq_requests_total[5m])) > 0.01
        for: 5m
        labels: { severity: page }
        annotations:
          summary: "More than 1 % of the requests to {{ $labels.instance }} fail"
          action: "The responses contain the reason. The node also logs each reason once."

      - alert: ZonemqConsumersAreBehind
        expr: max by (account, region, queue) (zonemq_oldest_message_seconds) > 3600
        for: 10m
        labels: { severity: ticket }
        annotations:
          summary: "A message in {{ $labels.queue }} is more than an hour old"
          action: "Check whether the consumers are running, and whether they delete messages after processing them. `zonemq peek {{ $labels.queue }}` shows the messages."

      - alert: ZonemqConsumersOfOtherQueuesAreBehind
        expr: max by (job) (zonemq_other_queues_oldest_message_seconds) > 3600
        for: 10m
        labels: { severity: ticket }
        annotations:
          summary: "A message is more than an hour old, in a queue without metrics of its own"
          action: "At most 20,000 queues have metrics of their own. To choose them, request /metrics?queue=NAME. `zonemq top` lists queues with the age of their oldest message."

      - alert: ZonemqMemoryIsFull
        # While consumers work, refusals begin and end all the time.
        expr: max by (job) (max_over_time(zonemq_memory_refuses_sends[5m])) > 0
        labels: { severity: page }
        annotations:
          summary: "The cluster {{ $labels.job }} refuses sends to its largest queues, for lack of memory"
          action: "`zonemq status` names these queues. Consume or purge them, or restart the nodes with a larger memory budget."

      - alert: ZonemqMemoryFillsUp
        expr: zonemq_memory_used_bytes / zonemq_memory_capacity_bytes >= 0.65
        labels: { severity: ticket }
        annotations:
          summary: >-
            Messages take {{ $value | humanizePercentage }} of the memory that {{ $labels.instance }} has for them. Largest queues:
            {{- range printf "topk(5, sum by (queue) (zonemq_messages{instance=%q}))" $labels.instance | query }} {{ .Labels.queue }}{{ end }}
          action: "From 80%, sends to the largest queues are refused, or slowed down while they are being consumed. Consume or purge them, or restart the nodes with a larger memory budget."

      - alert: ZonemqSendsAreThrottled
        expr: sum by (job) (rate(zonemq_requests_total{outcome=~"RequestThrottled|Throttling"}[5m])) > 0
        for: 15m
        labels: { severity: ticket }
        annotations:
          summary: "The cluster {{ $labels.job }} has been throttling sends for 15 minutes"
          action: "Unless memory is full, clients send more than disks, links or processors can take. Slow them down, or add capacity."

      - alert: ZonemqDiskIsFull
        expr: zonemq_disk_free_bytes < zonemq_disk_reserve_bytes
        labels: { severity: page }
        annotations:
          summary: "The disk of {{ $labels.instance }} is full. If too few other nodes have free space, sends are rejected"
          action: "Clients can still receive and delete messages. Free some disk space, or let consumers empty the queues. `zonemq status` shows whether sends are rejected."

      - alert: ZonemqDiskFillsUp
        expr: predict_linear(zonemq_disk_free_bytes[6h], 24 * 3600) < zonemq_disk_reserve_bytes
        for: 1h
        labels: { severity: ticket }
        annotations:
          summary: "At the current rate, the disk of {{ $labels.instance }} will be full within a day"
          action: "Find out which queue is growing, or enlarge the disk."

      - alert: ZonemqDiskIsSlow
        expr: histogram_quantile(0.99, sum by (instance, le) (rate(zonemq_log_sync_seconds_bucket[5m]))) > 0.1
        for: 10m
        labels: { severity: ticket }
        annotations:
          summary: "1 % of the writes to the disk of {{ $labels.instance }} take more than 0.1 s"
          action: "Every send waits for the disks of a majority of the nodes. Find out what else uses this disk."

      - alert: ZonemqDiskIsDamaged
        expr: zonemq_scrub_damaged > 0
        labels: { severity: ticket }
        annotations:
          summary: "{{ $labels.instance }} found damaged data on its disk"
          action: "The other nodes still have the data. Replace the disk, and start the node with an empty data folder. It copies the data from the other nodes."

      - alert: ZonemqLeaderChangesOften
        expr: changes(zonemq_raft_term[30m]) > 3
        labels: { severity: ticket }
        annotations:
          summary: "The cluster of {{ $labels.instance }} has repeatedly elected a new leader"
          action: "Requests wait during each election. The logs show which nodes did not respond. Check the network and the CPU usage of the nodes."

      - alert: ZonemqNodeFallsBehind
        expr: |
          max by (group, job) (zonemq_raft_committed_index)
            - on (group, job) group_right () zonemq_raft_applied_index > 100000
        for: 5m
        labels: { severity: ticket }
        annotations:
          summary: "{{ $labels.instance }} is far behind the leader"
          action: "This node cannot take over from the leader. Compare its disk and CPU with those of the other nodes."

      - alert: ZonemqTooManyConnections
        expr: zonemq_client_connections / zonemq_client_connections_max > 0.8
        for: 5m
        labels: { severity: ticket }
        annotations:
          summary: "{{ $labels.instance }} uses more than 80 % of its client connections"
          action: "At the limit, further clients have to wait. Find the client that opens so many connections, or increase LimitNOFILE= of the service. A node accepts 20,000 connections at most."

      - alert: ZonemqClockIsWrong
        expr: abs(zonemq_clock_offset_seconds) > 60
        for: 5m
        labels: { severity: ticket }
        annotations:
          summary: "The clock of {{ $labels.instance }} differs from the cluster's common time by {{ $value | humanizeDuration }}"
          action: "Set the clock of the machine, and check its time synchronization."

      - alert: ZonemqCertificateExpires
        expr: zonemq_certificate_expiration_timestamp_seconds - time() < 7 * 24 * 3600
        labels: { severity: ticket }
        annotations:
          summary: "The TLS certificate of {{ $labels.instance }} expires within a week"
          action: "Renew the certificate. The node loads new files without a restart. Check why the certificate was not renewed automatically."

      - alert: ZonemqIsBrokenOnPurpose
        expr: zonemq_active_faults > 0
        for: 1h
        labels: { severity: ticket }
        annotations:
          summary: "{{ $labels.instance }} has had an injected fault for an hour"
          action: "`zonemq fault status` lists the active faults, and `zonemq fault heal` ends them."

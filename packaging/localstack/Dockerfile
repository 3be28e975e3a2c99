# Builds the image that takes the place of LocalStack in a compose file. It takes the program from the image `zonemq`,
# so load or build that first:
#     docker build -t zonemq-localstack packaging/localstack
ARG ZONEMQ_IMAGE=zonemq
FROM ${ZONEMQ_IMAGE} AS program

FROM debian:trixie-slim
# Init scripts may install more with pip.
ENV PIP_BREAK_SYSTEM_PACKAGES=1
RUN apt-get update \
    && apt-get install --yes --no-install-recommends \
        bash ca-certificates curl jq python-is-python3 python3-pip tini unzip wget zip \
    && rm -rf /var/lib/apt/lists/*
# Old versions do not read AWS_ENDPOINT_URL, and would call AWS.
COPY requirements.txt /usr/share/zonemq/requirements.txt
RUN pip install --no-cache-dir --only-binary :all: -r /usr/share/zonemq/requirements.txt
# MiniStack pins another botocore, so it has its own environment. Without the module `docker`, it starts no containers.
COPY ministack.txt /usr/share/zonemq/ministack.txt
RUN python -m venv --without-pip /opt/ministack \
    && pip --python /opt/ministack/bin/python install --no-cache-dir --only-binary :all: -r /usr/share/zonemq/ministack.txt \
    && ln -sf /opt/ministack/bin/ministack /usr/local/bin/ministack

COPY settings.sh /usr/share/zonemq/settings.sh
COPY boto.cfg /etc/boto.cfg
COPY aws /usr/local/bin/aws
COPY docker-entrypoint.sh /usr/local/bin/docker-entrypoint.sh
RUN chmod 755 /usr/local/bin/aws /usr/local/bin/docker-entrypoint.sh && ln -s aws /usr/local/bin/awslocal
COPY --from=program /usr/bin/zonemq /usr/bin/zonemq

ENV AWS_ENDPOINT_URL=http://localhost:4566 AWS_EC2_METADATA_DISABLED=true
# As in LocalStack, the user is root, who can read mounted files of any mode, and relative paths begin here.
WORKDIR /opt/code/localstack
EXPOSE 4566
# Init scripts may take minutes. --start-interval needs Docker 25.
HEALTHCHECK --interval=10s --retries=3 --start-period=10m --start-interval=1s \
    CMD . /usr/share/zonemq/settings.sh && curl --silent --fail "http://localhost:$zonemq_port/_localstack/init/ready"
# tini collects the processes that init scripts leave in the background.
ENTRYPOINT ["/usr/bin/tini", "-s", "--", "/usr/local/bin/docker-entrypoint.sh"]

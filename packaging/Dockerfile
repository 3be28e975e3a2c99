# Builds the image from this checkout: docker build -f packaging/Dockerfile -t zonemq .
# `scripts/package` builds the same image without a Docker daemon.
# `zonemq container` knows the settings below.
# Both stages use Debian 13, because the program needs at least the version of glibc that it was built with.
FROM rust:1.100-slim-trixie AS build
WORKDIR /source
COPY . .
RUN cargo build --release --locked -p zonemq && strip target/release/zonemq && mkdir /data

FROM gcr.io/distroless/cc-debian13:nonroot
COPY --from=build /source/target/release/zonemq /usr/bin/zonemq
COPY --from=build --chown=65532:65532 /data /data
ENV ZONEMQ_IMAGE=zonemq ZONEMQ_CLUSTER=zonemq ZONEMQ_ID=1 ZONEMQ_BOOTSTRAP=true ZONEMQ_DATA=/data \
    ZONEMQ_MEMBERS=1=a@localhost:9324/localhost:9424 ZONEMQ_LISTEN=0.0.0.0:9324
EXPOSE 9324
VOLUME /data
# Each check starts a process, which costs far more than the idle server. --start-interval needs Docker 25.
HEALTHCHECK --interval=10s --retries=3 --start-period=60s --start-interval=1s CMD ["/usr/bin/zonemq", "health"]
ENTRYPOINT ["/usr/bin/zonemq"]
CMD ["container"]

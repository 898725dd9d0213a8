# Builds Stellar's binaries in a container. `make docker-build` copies them to bin/.
ARG SWIFT_IMAGE=docker.io/library/swift:6.3-bookworm

FROM $SWIFT_IMAGE AS build
WORKDIR /src
COPY scripts scripts
RUN scripts/build/packages.sh build
COPY . .
ARG STELLAR_COMMIT
RUN scripts/build/release.sh

FROM scratch
COPY --from=build /src/bin/ /

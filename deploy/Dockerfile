# The operator's image: Ceph's own image, whose librados and tools the operator uses,
# with the two binaries in it. Build it from the root of the repository:
#
#   docker build -f deploy/Dockerfile --build-arg VERSION=v0.1.0 -t castellan .
ARG CEPH_IMAGE=quay.io/ceph/ceph:v20.2.4
ARG GO_IMAGE=docker.io/library/golang:1.26-bookworm

FROM ${GO_IMAGE} AS build
# The headers of any librados since 16 will do: the library's interface is stable, and
# the one in Ceph's image is what is loaded. This Debian's C library needs no newer
# symbols than that image has (2.34).
RUN apt-get update && apt-get install -y --no-install-recommends librados-dev libcephfs-dev && rm -rf /var/lib/apt/lists/*
WORKDIR /src
COPY go.mod go.sum ./
RUN go mod download
COPY api api
COPY cmd cmd
COPY internal internal
ARG VERSION=
# Without gRPC's tracing pages the linker can leave out a quarter of the program.
RUN CGO_ENABLED=1 go build -tags grpcnotrace -trimpath -ldflags "-s -w -X main.version=${VERSION}" -o /out/castellan ./cmd/castellan \
 && CGO_ENABLED=0 go build -trimpath -ldflags "-s -w" -o /out/castellan-node ./cmd/castellan-node

FROM ${CEPH_IMAGE}
COPY --from=build /out/castellan /out/castellan-node /usr/local/bin/
# Fails the build if a library is missing.
RUN ["/usr/local/bin/castellan", "version"]
USER 167:167
ENTRYPOINT []
CMD ["castellan", "operator"]

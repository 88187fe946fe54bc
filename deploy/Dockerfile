# The operator image: Ceph's image, which provides librados and the command-line tools, plus the
# two Castellan binaries. `make release` builds it with buildah. By hand, as in docs/getting-started/install.md:
#
#   DOCKER_BUILDKIT=1 docker build -f deploy/Dockerfile -t castellan:dev .
#
# With --target node it builds the small image that all other pods copy castellan-node from.
ARG CEPH_IMAGE=quay.io/ceph/ceph:v20.2.5
ARG GO_IMAGE=docker.io/library/golang:1.27-bookworm

# Cross-compiling is much faster than compiling under emulation.
FROM --platform=${BUILDPLATFORM} ${GO_IMAGE} AS build
ARG TARGETARCH
# The librados ABI is stable, so Debian's headers work with the library in Ceph's image. The
# binary needs no glibc symbol newer than that image's (2.34).
RUN case "${TARGETARCH}" in \
      amd64) cpu=x86_64 gcc=gcc-x86-64-linux-gnu ;; \
      arm64) cpu=aarch64 gcc=gcc-aarch64-linux-gnu ;; \
      *) echo "unsupported architecture '${TARGETARCH}': use amd64 or arm64" >&2; exit 1 ;; \
    esac \
 && dpkg --add-architecture "${TARGETARCH}" \
 && apt-get update \
 && apt-get install -y --no-install-recommends "${gcc}" \
      "libc6-dev:${TARGETARCH}" "librados-dev:${TARGETARCH}" "libcephfs-dev:${TARGETARCH}" \
 && rm -rf /var/lib/apt/lists/* \
 && go env -w "GOARCH=${TARGETARCH}" \
 && if [ "${TARGETARCH}" != "$(go env GOHOSTARCH)" ]; then go env -w "CC=${cpu}-linux-gnu-gcc"; fi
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

FROM scratch AS node
COPY --from=build /out/castellan-node /usr/local/bin/
ENV PATH=/usr/local/bin
USER 167:167
ENTRYPOINT ["castellan-node"]

FROM ${CEPH_IMAGE} AS operator
COPY --from=build /out/castellan /out/castellan-node /usr/local/bin/
COPY --chmod=755 deploy/toolbox.sh /usr/local/bin/
# Fails the build if a library is missing. This step needs QEMU for a foreign architecture.
RUN ["/usr/local/bin/castellan", "version"]
USER 167:167
# Rook's manifests set only args.
ENTRYPOINT ["castellan"]
CMD ["operator"]

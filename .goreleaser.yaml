# Run by hack/release, which also packages the charts and install.yaml into bin/release.
version: 2
project_name: castellan

snapshot:
  version_template: '{{ trimprefix .Env.GORELEASER_CURRENT_TAG "v" }}'

builds:
  - main: ./cmd/kubectl-castellan
    binary: kubectl-castellan
    env: [CGO_ENABLED=0]
    flags: [-trimpath]
    ldflags: ["-s -w -X main.version=v{{ .Version }}"]
    mod_timestamp: "{{ .CommitTimestamp }}"
    targets: [linux_amd64_v1, linux_arm64, darwin_amd64_v1, darwin_arm64, windows_amd64_v1]

archives:
  - name_template: "kubectl-castellan_{{ .Version }}_{{ .Os }}_{{ .Arch }}"
    files: [LICENSE]
    format_overrides:
      - goos: windows
        formats: [zip]

sboms:
  - id: plugin
    artifacts: archive
  - id: operator
    artifacts: any
    documents: ["castellan_{{ .Version }}.sbom.json"]
    args: [file:../go.mod, --source-name, castellan, --output, spdx-json=$document]

checksum:
  name_template: checksums.txt
  extra_files:
    - glob: bin/release/*

krews:
  - name: castellan
    homepage: https://github.com/castellan-storage/castellan
    short_description: Manage Ceph clusters run by Castellan
    description: |
      Shows what a Ceph cluster is waiting for, replaces disks, pairs clusters for
      disaster recovery, and checks a Rook cluster before a migration.
    url_template: "https://github.com/castellan-storage/castellan/releases/download/v{{ .Version }}/{{ .ArtifactName }}"
    skip_upload: true

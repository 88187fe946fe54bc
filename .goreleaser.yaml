# The kubectl plugin and its krew manifests. Run by hack/release, which builds the rest of a release.
version: 2
project_name: castellan
dist: bin/release/plugin

snapshot:
  version_template: '{{ trimprefix .Env.GORELEASER_CURRENT_TAG "v" }}'

builds:
  - main: ./cmd/kubectl-castellan
    # conda-forge's GoReleaser would parse the package with an older Go, which knows no generic methods.
    no_main_check: true
    binary: kubectl-castellan
    env: [CGO_ENABLED=0]
    flags: [-trimpath, -buildvcs=false]
    ldflags: ["-s -w -X main.version=v{{ .Version }}"]
    mod_timestamp: "{{ .CommitTimestamp }}"
    targets: [linux_amd64_v1, linux_arm64, darwin_amd64_v1, darwin_arm64, windows_amd64_v1]

archives:
  - name_template: "kubectl-castellan_{{ .Version }}_{{ .Os }}_{{ .Arch }}"
    builds_info: {owner: root, group: root, mode: 0755}
    files:
      - src: LICENSE
        info: {owner: root, group: root, mode: 0644, mtime: "{{ .CommitDate }}"}
    format_overrides:
      - goos: windows
        formats: [zip]

checksum:
  disable: true

krews:
  - name: castellan
    homepage: https://github.com/castellan-storage/castellan
    short_description: Manage Ceph clusters run by Castellan
    description: |
      Shows what a Ceph cluster is waiting for, replaces disks, pairs clusters for
      disaster recovery, and checks a Rook cluster before a migration.
    url_template: "https://github.com/castellan-storage/castellan/releases/download/v{{ .Version }}/{{ .ArtifactName }}"
    skip_upload: true
  # The name belongs to Rook in the krew index, so this manifest is installed from its file.
  - name: rook-ceph
    homepage: https://github.com/castellan-storage/castellan
    short_description: Castellan's plugin under the name of Rook's
    description: |
      Runs the command lines of Rook's plugin on a cluster that Castellan manages.
    caveats: Install the plugin castellan too, because help and advice name its commands.
    url_template: "https://github.com/castellan-storage/castellan/releases/download/v{{ .Version }}/{{ .ArtifactName }}"
    skip_upload: true

version: "2"
run:
  timeout: 15m
  build-tags: [lab]
linters:
  default: none
  enable:
    - copyloopvar
    - depguard
    - errcheck
    - errorlint
    - forbidigo
    - gosec
    - govet
    - ineffassign
    - misspell
    - nolintlint
    - revive
    - staticcheck
    - unconvert
    - unused
  settings:
    forbidigo:
      forbid:
        # Nothing sleeps: a pass that must wait says so and ends.
        - pattern: ^time\.Sleep$
          msg: "nothing sleeps: end the pass with a Wait, or use a timer with a context"
    gosec:
      includes: [G204, G304, G402]
    nolintlint:
      require-explanation: true
      require-specific: true
    revive:
      rules:
        - name: exported
        - name: package-comments
        - name: error-strings
        - name: error-naming
    depguard:
      rules:
        # Pure folders: they decide and build values. No client, no operating
        # system, no context: time and randomness come in as values.
        pure:
          list-mode: lax
          files:
            - "**/internal/**/spec/*.go"
            - "**/internal/**/plan/*.go"
            - "**/internal/**/layout/*.go"
            - "**/internal/controller/osd/replace/check/*.go"
            - "**/internal/controller/osd/pending/*.go"
            - "**/internal/**/choice/*.go"
            - "**/internal/**/selection/*.go"
            - "**/internal/**/endpoints/*.go"
            - "**/internal/ceph/monhost/*.go"
            - "**/internal/podspec/*.go"
            - "**/internal/release/*.go"
            - "!$test"
          deny:
            - {pkg: github.com/castellan-storage/castellan/internal/ceph$, desc: "pure folder: no Commander"}
            - &nocontext {pkg: context, desc: "pure folder: no context"}
            - &noos {pkg: os, desc: "pure folder: no operating system"}
            - &nonetwork {pkg: net/http, desc: "pure folder: no network"}
            - &noruntime {pkg: sigs.k8s.io/controller-runtime/pkg/client$, desc: "pure folder: no client"}
            - &noclientset {pkg: k8s.io/client-go/kubernetes, desc: "pure folder: no client"}
            - &nokube {pkg: github.com/castellan-storage/castellan/internal/kube, desc: "pure folder: no client"}
        # As pure, but its values are keys: it takes ceph.Secret from the package
        # that also has the Commander.
        identity:
          list-mode: lax
          files:
            - "**/internal/**/identity/*.go"
            - "!$test"
          deny: [*nocontext, *noos, *nonetwork, *noruntime, *noclientset, *nokube]
        # No controller imports another one: they meet in the API server, and
        # cmd wires them. What they share is in folders below them, which import
        # none of them either.
        controllers:
          list-mode: lax
          files:
            - "**/internal/{mon,mgr,osd,cluster,status,config,csi,replication,csiusers,poolmapping}/**"
            - "!$test"
          deny:
            - {pkg: github.com/castellan-storage/castellan/internal/controller/mon$, desc: "no controller imports another one"}
            - {pkg: github.com/castellan-storage/castellan/internal/controller/mgr$, desc: "no controller imports another one"}
            - {pkg: github.com/castellan-storage/castellan/internal/controller/osd$, desc: "no controller imports another one"}
            - {pkg: github.com/castellan-storage/castellan/internal/controller/osd/replace$, desc: "no controller imports another one"}
            - {pkg: github.com/castellan-storage/castellan/internal/controller/osd/replace/overview$, desc: "no controller imports another one"}
            - {pkg: github.com/castellan-storage/castellan/internal/controller/cephcluster/lifecycle$, desc: "no controller imports another one"}
            - {pkg: github.com/castellan-storage/castellan/internal/controller/cephcluster/status$, desc: "no controller imports another one"}
            - {pkg: github.com/castellan-storage/castellan/internal/controller/cephcluster/config$, desc: "no controller imports another one"}
            - {pkg: github.com/castellan-storage/castellan/internal/controller/csi$, desc: "no controller imports another one"}
            - {pkg: github.com/castellan-storage/castellan/internal/controller/csi/replication$, desc: "no controller imports another one"}
            - {pkg: github.com/castellan-storage/castellan/internal/controller/csi/poolmapping$, desc: "no controller imports another one"}
            - {pkg: github.com/castellan-storage/castellan/internal/controller/csi/users$, desc: "no controller imports another one"}
        # What the steps of a replacement need right before they are taken is proven
        # live: not by what a pass has seen.
        confirm:
          list-mode: lax
          files:
            - "**/internal/controller/osd/replace/confirm/*.go"
            - "!$test"
          deny:
            - {pkg: github.com/castellan-storage/castellan/internal/controller/osd/replace/observe, desc: "a proof is live, not what a pass has seen"}
            - {pkg: github.com/castellan-storage/castellan/internal/controller/osd/replace/act, desc: "a proof changes nothing"}
        # Ceph knows nothing of Kubernetes.
        ceph:
          list-mode: lax
          files:
            - "**/internal/ceph/**"
            - "!$test"
          deny:
            - {pkg: k8s.io, desc: "internal/ceph imports no Kubernetes package"}
            - {pkg: sigs.k8s.io/controller-runtime, desc: "internal/ceph imports no Kubernetes package"}
        # The API is what everybody else imports.
        api:
          list-mode: lax
          files:
            - "**/api/**"
            - "!$test"
          deny:
            - {pkg: github.com/castellan-storage/castellan/internal, desc: "api imports nothing of ours"}
            - {pkg: sigs.k8s.io/controller-runtime/pkg/client, desc: "api imports types only"}
            - {pkg: k8s.io/client-go, desc: "api imports types only"}
  exclusions:
    generated: strict
    rules:
      - path: _test\.go
        linters: [forbidigo, gosec]
      # The lab opens paths and starts programs by design: that is all a harness
      # does. What runs hack and test is a developer, who names the files.
      - path: ^(lab|hack|test)/
        linters: [gosec]
        text: G204|G304
formatters:
  enable: [gofmt]

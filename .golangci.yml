version: "2"
run:
  timeout: 30m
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
    - lll
    - misspell
    - modernize
    - nolintlint
    - revive
    - staticcheck
    - unconvert
    - unused
  settings:
    forbidigo:
      forbid:
        # Nothing sleeps: a reconcile that must wait returns a Wait.
        - pattern: ^time\.Sleep$
          msg: "nothing sleeps: end the reconcile with a Wait, or use a timer with a context"
        - pattern: ^errors\.As$
          msg: "use errors.AsType"
        - pattern: ^ptr\.To$
          msg: "use new"
    gosec:
      includes: [G204, G304, G402]
    lll:
      line-length: 160
      tab-width: 1
    modernize:
      # These are the analyzers of go fix. The CRDs learn from omitempty that a field is optional.
      disable: [omitzero]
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
        # Pure packages make decisions and build values. No client, no operating
        # system, no context: time and randomness come in as values.
        pure:
          list-mode: lax
          files:
            - "**/internal/**/spec/*.go"
            - "**/internal/**/plan/*.go"
            - "**/internal/**/layout/*.go"
            - "**/internal/controller/osd/replace/check/*.go"
            - "**/internal/storage/capacity/*.go"
            - "**/internal/controller/{discover,filesystem,nfs}/spec.go"
            - "**/internal/**/choice/*.go"
            - "**/internal/**/selection/*.go"
            - "**/internal/**/endpoints/*.go"
            - "**/internal/ceph/monhost/*.go"
            - "**/internal/podspec/*.go"
            - "**/internal/release/*.go"
            - "**/internal/daemons/rollout/{plan,deployment}.go"
            - "**/internal/**/identity/*.go"
            # This is the command "kubectl castellan plan", and no planner.
            - "!**/internal/plugin/plan/*.go"
            - "!$test"
          allow:
            - github.com/castellan-storage/castellan/internal/kube/fieldpath
          deny:
            - &nocontext {pkg: context, desc: "pure package: no context"}
            - &noos {pkg: os, desc: "pure package: no operating system"}
            - &nonetwork {pkg: net/http, desc: "pure package: no network"}
            - &noruntime {pkg: sigs.k8s.io/controller-runtime/pkg/client$, desc: "pure package: no client"}
            - &noclientset {pkg: k8s.io/client-go/kubernetes, desc: "pure package: no client"}
            - {pkg: github.com/castellan-storage/castellan/internal/kube, desc: "pure package: no client"}
        # Also pure, but it uses the labels and predicates of package kube.
        scan:
          list-mode: lax
          files:
            - "**/internal/controller/osd/scan/*.go"
            - "!$test"
          deny: [*nocontext, *noos, *nonetwork, *noruntime, *noclientset]
        # The guards of replacement steps read live state themselves, not the
        # reconcile's observed state.
        guard:
          list-mode: lax
          files:
            - "**/internal/controller/osd/replace/guard/*.go"
            - "!$test"
          deny:
            - {pkg: github.com/castellan-storage/castellan/internal/controller/osd/replace/observe, desc: "safety checks must read live state"}
        # The Ceph client does not depend on Kubernetes.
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
            - {pkg: github.com/castellan-storage/castellan/internal, desc: "api must not import internal packages"}
            - {pkg: sigs.k8s.io/controller-runtime/pkg/client, desc: "api imports types only"}
            - {pkg: k8s.io/client-go, desc: "api imports types only"}
  exclusions:
    generated: strict
    rules:
      - path: _test\.go
        linters: [gosec, lll]
      - path: _test\.go
        linters: [forbidigo]
        text: time\.Sleep
      # Paths are relative to this file in every module, so lab/cmd does not match.
      - path-except: ^(internal|cmd)/
        linters: [lll]
      # The lab opens paths and starts programs by design: that is all a harness
      # does. hack and test are run by developers, who choose the files.
      - path: ^(lab|hack|test)/
        linters: [gosec]
        text: G204|G304
formatters:
  enable: [gofmt]

{{/*
The handling of values, for all three charts. Edit this file in the chart rook-ceph: hack/manifests copies it to the others.
Rook's charts ignore what they
do not know, so these do too, with a warning, unless the key is guarded. "kubectl castellan migrate check" runs the same templates.

Each chart has value-types.json (from hack/chartschema), moved-values.yaml, and a template
"<chart>.check" in _check.tpl. A refusal is for values that cannot work, would lose data or give away rights, and
has a row in docs/reference/differences.md.
*/}}

{{/* Every template starts with this. It cleans .Values, and fails with all refusals at once. */}}
{{- define "castellan.prepare" -}}
{{- include "castellan.check" . -}}
{{- with .castellan.refusals -}}
{{- fail (print "the values are refused:\n- " (keys . | sortAlpha | join "\n- ")) -}}
{{- end -}}
{{- end }}

{{/*
Replaces .Values with a clean copy, and fills the sets .castellan.warnings and .castellan.refusals.
The templates of a chart share their context, so it runs once.
*/}}
{{- define "castellan.check" -}}
{{- if not .castellan -}}
{{- $types := .Files.Get "value-types.json" | fromJson -}}
{{- $_ := set . "castellan" (dict "warnings" dict "refusals" dict "given" .Values "types" $types "moved" (.Files.Get "moved-values.yaml" | fromYaml)) -}}
{{- $box := dict "root" . "value" (toJson .Values | fromJson) "type" $types.root "path" "" "parents" list -}}
{{- include "castellan.clean" $box -}}
{{- $_ := set . "Values" $box.value -}}
{{- $_ := include (print $types.chart ".check") . -}}
{{- end -}}
{{- end }}

{{/* These take (list root message). */}}
{{- define "castellan.warn" }}{{ $_ := set (first .).castellan.warnings (last .) true }}{{ end }}
{{- define "castellan.refuse" }}{{ $_ := set (first .).castellan.refusals (last .) true }}{{ end }}

{{/* The end of NOTES.txt. */}}
{{- define "castellan.warnings" -}}
{{- with .castellan.warnings }}
{{ range keys . | sortAlpha }}
WARNING: {{ . }}
{{- end }}
{{- end }}
{{- end }}

{{/*
Converts a value to its type, and removes nulls and unknown keys, which server-side apply rejects.
Takes a dict: root, value, type, path, and parents, a list of {path, fields} with the nearest first.
It replaces "value", or removes it if it is unusable.
*/}}
{{- define "castellan.clean" -}}
{{- $root := .root -}}
{{- $types := $root.castellan.types.types -}}
{{- $type := get $types .type -}}
{{- include "castellan.convert" . -}}
{{- if not (hasKey . "value") -}}
{{- else if eq $type.kind "slice" -}}
{{- $list := list -}}
{{- range $i, $entry := .value -}}
{{- $box := dict "root" $root "value" $entry "type" $type.elem "path" (printf "%s[%d]" $.path $i) "parents" $.parents -}}
{{- include "castellan.clean" $box -}}
{{- if hasKey $box "value" -}}
{{- $list = append $list $box.value -}}
{{- else if and (empty $entry) (regexMatch $root.castellan.types.essential $.path) (regexMatch `^\w+$|\.(dataPools|nodes|devices|storageClassDeviceSets|volumeClaimTemplates)$` $.path) -}}
{{- /* "--set list[1].name=b" leaves such a gap where the default entry was. */ -}}
{{- include "castellan.refuse" (list $root (printf "%s is empty, and ignoring it could delete or change storage: give the whole list, because Helm does not merge it with the default" $box.path)) -}}
{{- end -}}
{{- end -}}
{{- $_ := set . "value" $list -}}
{{- else if eq $type.kind "map" -}}
{{- $map := dict -}}
{{- $fields := $type.fields | default dict -}}
{{- $prefix := .path | empty | ternary "" (print .path ".") -}}
{{- $parents := prepend .parents (dict "path" $prefix "fields" $fields) -}}
{{- range $key, $value := .value -}}
{{- $box := dict "root" $root "value" $value "type" (get $fields $key | default $type.elem) "path" (print $prefix $key) "parents" $parents -}}
{{- if $box.type -}}
{{- include "castellan.clean" $box -}}
{{- if hasKey $box "value" }}{{ $_ := set $map $key $box.value }}{{ end -}}
{{- else if not (has (toJson $value) (list "null" "{}" "[]" `""`)) -}}
{{- include "castellan.unknownKey" (set $box "key" $key) -}}
{{- end -}}
{{- end -}}
{{- range $key, $value := $type.defaults -}}
{{- if not (hasKey $map $key) }}{{ $_ := set $map $key (deepCopy $value) }}{{ end -}}
{{- end -}}
{{- $_ := set . "value" $map -}}
{{- else -}}
{{- include "castellan.dropNulls" .value -}}
{{- end -}}
{{- end }}

{{/* The part of castellan.clean that handles a value of another kind than its type. */}}
{{- define "castellan.convert" -}}
{{- $types := .root.castellan.types -}}
{{- $type := get $types.types .type -}}
{{- $want := $type.kind -}}
{{- $value := .value -}}
{{- $kind := kindOf $value | replace "float64" "number" -}}
{{- $scalar := has $kind (list "string" "number" "bool") -}}
{{- $text := eq $kind "string" | ternary $value "" -}}
{{- if eq $kind "invalid" -}}
{{- $_ := unset . "value" -}}
{{- else if or (eq $want $kind) (eq $want "any") -}}
{{- else if eq $want "switch" -}}
{{- $_ := set . "value" (not (empty $value)) -}}
{{- if has (lower $text) (list "false" "no" "off" "0") -}}
{{- include "castellan.warn" (list .root (printf "%s is the text %q, which Helm counts as true: write false without quotes" .path $text)) -}}
{{- end -}}
{{- else if and $scalar (eq $want "string") -}}
{{- $_ := set . "value" (toJson $value) -}}
{{- else if and (eq $want "bool") (has (lower $text) (list "true" "false")) -}}
{{- $_ := set . "value" (eq (lower $text) "true") -}}
{{- else if and (eq $want "number") (regexMatch `^-?\d+(\.\d+)?$` $text) -}}
{{- $_ := set . "value" (float64 $text) -}}
{{- else if or (empty $value) (and (eq $text "auto") (regexMatch `storage\.useAll(Nodes|Devices)$` .path)) -}}
{{- $_ := unset . "value" -}}
{{- else if and $scalar (eq $want "slice") (eq (toString $type.elem) "string") -}}
{{- $_ := set . "value" (list $value) -}}
{{- else -}}
{{- /* Rook's charts range over their lists, which also works with a map of named entries. */ -}}
{{- $entries := list -}}
{{- if and (eq $want "slice") (eq $kind "map") -}}
{{- range $value }}{{ if and (kindIs "map" .) .name }}{{ $entries = append $entries . }}{{ end }}{{ end -}}
{{- end -}}
{{- if and $entries (eq (len $entries) (len $value)) -}}
{{- $_ := set . "value" $entries -}}
{{- else -}}
{{- $_ := unset . "value" -}}
{{- $problem := printf "must be a %s, not a %s" $want $kind | replace "slice" "list" | replace "bool" "boolean" -}}
{{- if regexMatch $types.essential .path -}}
{{- include "castellan.refuse" (list .root (printf "%s %s: ignoring it could delete or change storage" .path $problem)) -}}
{{- else -}}
{{- include "castellan.warn" (list .root (printf "%s has no effect: it %s" .path $problem)) -}}
{{- end -}}
{{- end -}}
{{- end -}}
{{- end }}

{{/*
Reports an unknown key. Flux and Argo CD show no warning, so a key is refused if ignoring it could format a disk, lose data
or leave it unprotected. That is judged by its path, by the keys below it, and by where it belongs.
Takes the dict of castellan.clean, with "key".
*/}}
{{- define "castellan.unknownKey" -}}
{{- $advice := include "castellan.advice" . -}}
{{- $message := printf "%s has no effect: %s" .path $advice -}}
{{- $keysBelow := regexFindAll `"\w+":` (toJson .value) -1 -}}
{{- $guesses := hasPrefix "did you mean" $advice | ternary (regexFind `^did you mean \S+` $advice) "" -}}
{{- if regexMatch .root.castellan.types.guarded (printf "%s %s %s" .path $keysBelow $guesses) -}}
{{- include "castellan.refuse" (list .root (printf "%s%s Correct it, or remove it, which keeps what runs" $message (hasSuffix "?" $message | ternary "" "."))) -}}
{{- else -}}
{{- include "castellan.warn" (list .root $message) -}}
{{- end -}}
{{- end }}

{{/*
Where an unknown key belongs: according to moved-values.yaml, or else in the nearest map that has such
a key, or else in another chart. Takes the dict of castellan.clean, with "key".
*/}}
{{- define "castellan.advice" -}}
{{- $state := .root.castellan -}}
{{- $path := regexReplaceAll `\[\d+\]` .path "" -}}
{{- $advice := "" -}}
{{- range $prefix, $formats := $state.moved -}}
{{- range $format, $table := $formats -}}
{{- range $pattern, $argument := $table -}}
{{- if regexMatch (printf "^%s(%s)$" $prefix $pattern) $path }}{{ $advice = printf $format $argument }}{{ end -}}
{{- end -}}
{{- end -}}
{{- end -}}
{{- /* Too many maps have these keys for a guess to help. */ -}}
{{- if not (has .key (list "enabled" "disabled" "name" "namespace" "type" "port")) -}}
{{- range $parent := .parents -}}
{{- $same := list -}}
{{- $below := list -}}
{{- range $field, $type := $parent.fields -}}
{{- if eq (lower $field) (lower $.key) }}{{ $same = append $same (print $parent.path $field) }}{{ end -}}
{{- if hasKey ((get $state.types.types $type).fields | default dict) $.key }}{{ $below = append $below (print $parent.path $field "." $.key) }}{{ end -}}
{{- end -}}
{{- with and (not $advice) (or $same $below) }}{{ $advice = printf "did you mean %s?" (join " or " .) }}{{ end -}}
{{- end -}}
{{- with and (not $advice) (eq .path .key) (get $state.types.elsewhere .key) }}{{ $advice = print "it belongs in the chart " (join " or " .) }}{{ end -}}
{{- end -}}
{{ $advice | default "there is no such key" }}
{{- end }}

{{/* Removes null map entries at any depth, in place. */}}
{{- define "castellan.dropNulls" -}}
{{- if kindIs "map" . -}}
{{- range $key, $value := . -}}
{{- if kindIs "invalid" $value }}{{ $_ := unset $ $key }}{{ else }}{{ include "castellan.dropNulls" $value }}{{ end -}}
{{- end -}}
{{- else if kindIs "slice" . -}}
{{- range . }}{{ include "castellan.dropNulls" . }}{{ end -}}
{{- end -}}
{{- end }}

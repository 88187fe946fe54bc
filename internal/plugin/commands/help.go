package commands

import (
	"fmt"
	"strings"

	"github.com/spf13/cobra"

	"github.com/castellan-storage/castellan/internal/plugin/display"
)

// addGroup adds commands under one heading of the help.
func addGroup(root *cobra.Command, title string, commands ...*cobra.Command) {
	root.AddGroup(&cobra.Group{ID: title, Title: title + ":"})
	for _, cmd := range commands {
		cmd.GroupID = title
		root.AddCommand(cmd)
	}
}

// examples holds the example of each command that has no Example of its own. It maps the command to the arguments that follow it.
func examples() map[string]string {
	return map[string]string{
		"status":                    "--watch",
		"health":                    "-o json",
		"support-bundle":            "bundle.tar.gz",
		"version":                   "",
		"osd ls":                    "",
		"osd replace status":        "",
		"osd replace cancel":        "5",
		"osd replace abandon":       "5",
		"osd remove":                "5 --watch",
		"osd remove cancel":         "5",
		"node remove":               "worker-3 --watch",
		"node remove cancel":        "worker-3",
		"node maintenance start":    "worker-3",
		"node maintenance stop":     "worker-3",
		"node fence":                "worker-3",
		"node unfence":              "worker-3",
		"mons":                      "",
		"mons move":                 "b",
		"mons move cancel":          "b",
		"restore cancel":            "ceph.age --identity backup.key",
		"mons restore-quorum":       "a",
		"mons rebuild":              "",
		"mons recover-keys":         "",
		"mons cancel":               "",
		"maintenance stop":          "osd.3",
		"cluster stop":              "",
		"cluster start":             "",
		"destroy-cluster":           "-n rook-ceph 7d1c9a52-3b6e-4f08-a1d4-2c5e8f90b7a3",
		"operator restart":          "",
		"operator set":              "ROOK_LOG_LEVEL DEBUG",
		"operator logs":             "--follow",
		"volume ls":                 "--deleted",
		"volume top":                "--by-namespace",
		"volume undelete":           "data -n shop",
		"volume swap":               "data --with data-new -n shop",
		"volume purge":              "replicapool/csi-vol-5f0c6a1e-7d0b-4c55-9a53-0b6f1f1d2c3e",
		"bucket ls":                 "-n shop",
		"bucket undelete":           "kept-3f9a1c07be52 --to shop/pictures",
		"bucket purge":              "kept-3f9a1c07be52",
		"flatten-rbd-pvc":           "data-clone -n shop",
		"subvolume ls":              "--stale",
		"subvolume delete":          "myfs csi-vol-5f0c6a1e-7d0b-4c55-9a53-0b6f1f1d2c3e",
		"cephfs-snap ls":            "--orphaned",
		"cephfs-snap delete":        "csi-vol-5f0c6a1e-7d0b-4c55-9a53-0b6f1f1d2c3e csi-snap-0c1f6f0e-41b7-4f0c-8f5e-3d2a9c7b6e11",
		"backup verify":             "ceph.age --identity backup.key",
		"dr health":                 "",
		"dr stale-handles":          "",
		"migrate check":             "-n rook-ceph",
		"migrate settings":          "-n rook-ceph",
		"migrate values":            "--chart rook-ceph",
		"multus validation run":     "",
		"multus validation config":  "",
		"multus validation cleanup": "",
		"rook status":               "all",
		"rook purge-osd":            "3,4",
		"rook version":              "",
		"ceph":                      "osd tree",
		"rbd":                       "ls replicapool",
		"rados":                     "df",
		"radosgw-admin":             "user list --rgw-realm=my-store",
	}
}

// addExamples sets the Example of cmd and of the commands below it, where they have none. Such a command shows its entry in
// all, if it has one, and then the first example of each of its subcommands.
func addExamples(cmd *cobra.Command, all map[string]string) {
	var ofSubcommands []string
	for _, sub := range cmd.Commands() {
		addExamples(sub, all)
		first, _, _ := strings.Cut(sub.Example, "\n")
		ofSubcommands = append(ofSubcommands, first)
	}

	if cmd.Example != "" || !cmd.HasParent() {
		return
	}

	var lines []string
	if args, found := all[strings.TrimPrefix(cmd.CommandPath(), "kubectl castellan ")]; found {
		lines = append(lines, "  "+strings.TrimSpace(cmd.CommandPath()+" "+args))
	}
	cmd.Example = strings.Join(append(lines, ofSubcommands...), "\n")
}

// shortenHelp lists the global flags only in the main help, and wraps the descriptions of flags.
func shortenHelp(root *cobra.Command) {
	root.SetUsageTemplate(strings.NewReplacer(
		"Global Flags:\n{{.InheritedFlags.FlagUsages | trimTrailingWhitespaces}}",
		`Use "kubectl castellan --help" for the flags of all commands, such as -n and --context.`,
		".LocalFlags.FlagUsages",
		fmt.Sprint(".LocalFlags.FlagUsagesWrapped ", display.DefaultWidth),
	).Replace(root.UsageTemplate()))
}

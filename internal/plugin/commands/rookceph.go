package commands

import (
	"cmp"
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/castellan-storage/castellan/internal/plugin"
)

// RookRoot is Root for the name "kubectl rook-ceph". It adds what the documented command lines of Rook's plugin need to mean the
// same, or to be refused with the command to use. Help and advice still say "kubectl castellan", which is installed beside it.
func RookRoot(version string, connect Connector) *cobra.Command {
	root := Root(version, connect)
	root.Use = "rook-ceph" // the name that the completion scripts register

	// A script that omits -n means this namespace, whatever the kubeconfig says.
	namespace := root.PersistentFlags().Lookup("namespace")
	namespace.DefValue = "rook-ceph"
	_ = namespace.Value.Set(namespace.DefValue) // any text is valid

	// The flag is local, so -o after a command's name is still the output format.
	operatorNamespace := root.PersistentFlags().Lookup("operator-namespace")
	root.Flags().VarP(operatorNamespace.Value, operatorNamespace.Name, "o", operatorNamespace.Usage)

	find := func(path ...string) *cobra.Command {
		cmd, _, _ := root.Find(path) // the commands exist
		return cmd
	}
	find("maintenance").Aliases = []string{"debug"}
	adviseOnUnknownFlags(find("dr", "health"), "to pass flags to the peer's ceph status, run `kubectl castellan --context PEER_CONTEXT ceph status FLAGS`")
	adviseOnUnknownFlags(find("multus", "validation", "run"),
		"the networks come from spec.network of the CephCluster: set them there, and run `kubectl castellan multus validation run`")

	root.AddCommand(refusedLogsCmd(), refusedExecCmd())
	return root
}

func adviseOnUnknownFlags(cmd *cobra.Command, advice string) {
	cmd.SetFlagErrorFunc(func(_ *cobra.Command, err error) error { return fmt.Errorf("%w; %s", err, advice) })
}

// refusedLogsCmd returns "logs", which only says how kubectl prints the same logs.
func refusedLogsCmd() *cobra.Command {
	cmd := &cobra.Command{Use: "logs [TARGET]", Short: "Say which kubectl command prints the logs", Hidden: true, Args: cobra.MaximumNArgs(1)}

	// The flags are those of kubectl logs, with the defaults of Rook's plugin.
	flags := cmd.Flags()
	selector := flags.StringP("selector", "l", "", "label selector, instead of a target")
	flags.StringP("container", "c", "", "name of the container")
	flags.BoolP("follow", "f", false, "keep printing new lines")
	flags.BoolP("previous", "p", false, "print the log from before the last crash")
	flags.Bool("timestamps", false, "prefix each line with its time")
	flags.Bool("all-containers", false, "include the init containers")
	flags.Duration("since", 0, "only lines newer than this")
	flags.Int("tail", -1, "number of recent lines")
	flags.Int("max-log-requests", 50, "number of logs that may be followed at once")

	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		target := strings.Join(args, "")
		if (target == "") == (*selector == "") {
			return errors.New("name either a target, such as operator or osd.0, or a selector with -l")
		}

		words := []string{"logs", "-l", cmp.Or(*selector, logSelector(target)), "--prefix"}
		cmd.LocalFlags().VisitAll(func(flag *pflag.Flag) {
			otherDefault := slices.Contains([]string{"tail", "max-log-requests"}, flag.Name)
			if otherDefault || (flag.Changed && flag.Name != "selector") {
				words = append(words, "--"+flag.Name+"="+flag.Value.String())
			}
		})
		return useKubectl(cmd, target, words...)
	}
	return cmd
}

// logSelector returns the labels of a target's pods.
func logSelector(target string) string {
	switch target {
	case "operator", "exporter", "crashcollector":
		return "app=rook-ceph-" + target
	case "toolbox":
		return "app=rook-ceph-tools"
	}
	return "ceph_daemon_type=" + strings.Replace(target, ".", ",ceph_daemon_id=", 1)
}

// refusedExecCmd returns "exec", which only says how kubectl opens the same shell.
func refusedExecCmd() *cobra.Command {
	return &cobra.Command{
		Use: "exec [COMPONENT]", Short: "Say which kubectl command opens the shell", Hidden: true, Args: cobra.MaximumNArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			component := cmp.Or(strings.Join(args, ""), "toolbox")
			deployment := "rook-ceph-" + strings.Replace(component, "toolbox", "tools", 1)
			if strings.HasPrefix(component, "rgw-") {
				deployment += "-a"
			}
			return useKubectl(cmd, component, "exec", "-it", "deployment/"+deployment, "--", "bash")
		},
	}
}

// needsNoQuotes matches a word that a shell passes on as it is.
var needsNoQuotes = regexp.MustCompile(`^[\w/:.+@=,-]+$`)

// useKubectl refuses cmd with a command line of kubectl, which is aimed at the same cluster, and at the namespace of the component.
func useKubectl(cmd *cobra.Command, component string, words ...string) error {
	value := func(flag string) string { return cmd.Flag(flag).Value.String() }
	namespace := value("namespace")
	if "rook-ceph-"+component == plugin.OperatorName {
		namespace = cmp.Or(value("operator-namespace"), namespace)
	}

	line := []string{"kubectl"}
	for _, flag := range []string{"kubeconfig", "context"} {
		if value(flag) != "" {
			line = append(line, "--"+flag, value(flag))
		}
	}
	line = slices.Concat(line, []string{"-n", namespace}, words)

	for i, word := range line {
		if !needsNoQuotes.MatchString(word) {
			line[i] = "'" + strings.ReplaceAll(word, "'", `'\''`) + "'"
		}
	}
	return fmt.Errorf("this plugin has no command %s: run `%s`", cmd.Name(), strings.Join(line, " "))
}

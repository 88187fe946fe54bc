package cephtest

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"

	"github.com/castellan-storage/castellan/internal/ceph"
)

// RunLine runs the arguments of the program ceph, such as "osd", "in" and "3". Like that program, it assigns the words to a
// command's parameters in their order. It fails for a command that the fake does not implement.
func (c *Cluster) RunLine(ctx context.Context, words ...string) (ceph.Reply, error) {
	for length := len(words); length > 0; length-- {
		prefix := strings.Join(words[:length], " ")
		sp := commands[prefix]
		if sp == nil {
			continue
		}

		args, err := sp.assign(words[length:])
		if err != nil {
			return ceph.Reply{}, fmt.Errorf("ceph %s: %w", prefix, err)
		}
		if sp.mgr {
			return c.Mgr(ctx, ceph.Command{Prefix: prefix, Args: args})
		}
		return c.Mon(ctx, ceph.Command{Prefix: prefix, Args: args})
	}
	return ceph.Reply{}, fmt.Errorf("the fake Ceph does not implement %q", strings.Join(words, " "))
}

// assign returns the arguments for the words that follow a command's prefix. A word such as --force sets a boolean, and one
// such as --fs names the parameter of the next word.
func (sp *spec) assign(words []string) (args map[string]any, err error) {
	args = map[string]any{}
	open := slices.SortedFunc(maps.Keys(sp.params), func(a, b string) int { return sp.params[a].position - sp.params[b].position })

	named := "" // the parameter whose value comes next
	for _, word := range words {
		if flag, isFlag := strings.CutPrefix(word, "--"); isFlag {
			flag = strings.ReplaceAll(flag, "-", "_")
			if sp.params[flag].kind == "str" {
				named = flag
			} else {
				args[flag] = true
			}
			continue
		}
		if named != "" {
			args[named] = word
			named = ""
			continue
		}
		if len(open) == 0 {
			return nil, fmt.Errorf("unused argument %q", word)
		}

		name := open[0]
		switch sp.params[name].kind {
		case "strs":
			list, _ := args[name].([]string)
			args[name] = append(list, word)
			continue // a list takes all further words
		case "int":
			args[name], err = strconv.Atoi(strings.TrimPrefix(word, "osd."))
		case "float":
			args[name], err = strconv.ParseFloat(word, 64)
		default:
			args[name] = word
		}
		if err != nil {
			return nil, err
		}
		open = open[1:]
	}
	return args, nil
}

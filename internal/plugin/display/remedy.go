package display

import (
	"regexp"
	"strings"
)

// Remedy writes the words of a remedy, with each of its commands on a line of its own.
func (p Page) Remedy(remedy string) {
	for i, part := range splitRemedy(remedy) {
		switch {
		case !part.isCommand:
			for _, step := range strings.SplitAfter(part.text, "; ") {
				p.Text(step)
			}
		case i == 0:
			p.Text("run:")
			p.Command(part.text)
		default:
			p.Command(part.text)
		}
	}
}

// remedyPart is a piece of a remedy: words, or a command to paste.
type remedyPart struct {
	text      string
	isCommand bool
}

var (
	// commandStart matches a command of several words between backticks, or the beginning of a command of kubectl.
	commandStart = regexp.MustCompile("`[^` ]+ [^`]+`|(?:^|[ (])kubectl ")
	// sentenceGoesOn matches the words with which a sentence continues after a command.
	sentenceGoesOn = regexp.MustCompile(`^ (?:and|or|if|to|for|at|with|once|shows|lists|names|says|tries|was|in the|on the)\b(?: |$|[;,.])`)
)

// splitRemedy separates the commands of a remedy from its words. The operator stores a remedy as one string, so this
// relies on how we write them. That is safe, because a remedy has only our own words and valid names.
func splitRemedy(remedy string) (parts []remedyPart) {
	addWords := func(words string) {
		words = strings.Trim(strings.TrimLeft(words, ";,.) "), "( ")
		if words != "" {
			parts = append(parts, remedyPart{text: words})
		}
	}

	for {
		match := commandStart.FindStringIndex(remedy)
		if match == nil {
			addWords(remedy)
			return parts
		}

		before := remedy[:match[0]]
		rest := strings.TrimLeft(remedy[match[0]:], " (")
		addWords(before)

		var command string
		if quoted, isQuoted := strings.CutPrefix(rest, "`"); isQuoted {
			command, remedy, _ = strings.Cut(quoted, "`")
		} else {
			// A command that follows a colon or begins the remedy is a clause of its own. It then runs to the end of that
			// clause, even if an object in it is named like one of the words in sentenceGoesOn.
			ownClause := strings.HasSuffix(before, ":") || len(parts) == 0
			command = rest[:commandLength(rest, ownClause)]
			remedy = rest[len(command):]
		}
		parts = append(parts, remedyPart{text: command, isCommand: true})
	}
}

// commandLength returns the length of the command with which a text begins. Outside single quotes, the command ends at
// punctuation that ends a clause, at a remark in parentheses, or at the parenthesis that closes the remark around it. Unless
// ownClause is set, it also ends at a word with which the sentence goes on.
func commandLength(text string, ownClause bool) int {
	quoted := false
	parentheses := 0

	for i, c := range text {
		rest := text[i:]
		endsClause := strings.ContainsRune(";,.", c) && (len(rest) == 1 || rest[1] == ' ')

		switch {
		case c == '\'':
			quoted = !quoted
		case quoted:
			continue
		case strings.HasPrefix(rest, " ("):
			return i
		case c == '(':
			parentheses++
		case c == ')' && parentheses > 0:
			parentheses--
		case c == ')':
			return i
		case endsClause && !strings.HasSuffix(text[:i], ".."): // three dots stand for the rest of a path
			return i
		case strings.HasSuffix(text[:i], " -n"): // a namespace may be named like one of our words
			continue
		case !ownClause && sentenceGoesOn.MatchString(rest):
			return i
		}
	}
	return len(text)
}

package display

import (
	"io"
)

// Log shows an operation while it runs. Each state is written once and stays on the screen. Below the last state, a
// terminal has one line of progress that is redrawn.
type Log struct {
	page Page
	// drawn is true while the terminal's cursor is at the end of the line of progress.
	drawn bool
	// written holds, for each subject, the key that was last passed to Changed.
	written map[string]string
}

// NewLog starts a log on a writer.
func NewLog(out io.Writer) *Log {
	return &Log{page: NewPage(out), written: map[string]string{}}
}

// Err returns the first error of a write.
func (l *Log) Err() error { return l.page.Err() }

// Changed records a key for a subject, and reports whether it differs from the previous one. A caller uses that to write each
// state only once. Before the first call, the key of a subject is "".
func (l *Log) Changed(subject, key string) bool {
	changed := l.written[subject] != key
	l.written[subject] = key
	return changed
}

// Page erases the line of progress, and returns the page on which the next state is written.
func (l *Log) Page() Page {
	if l.drawn {
		l.page.write(eraseLine)
		l.drawn = false
	}
	return l.page
}

// Progress shows a line that soon goes out of date. A terminal redraws the line, and cuts it to its width. A file or pipe
// gets the line only when key changes. So key should be the line without the parts that change with the clock, such as the
// time left.
func (l *Log) Progress(line, key string) {
	if !l.page.screen.Terminal {
		if l.Changed("", key) && key != "" {
			l.page.Text(line)
		}
		return
	}

	// A line that fills the last column would move the cursor to the next line, where it cannot be erased.
	text := []rune(clean(line))
	if room := max(l.page.screen.Width-1, 1); len(text) > room {
		text = append(text[:room-1], '…')
	}

	l.page.write(eraseLine + string(text))
	l.drawn = true
}

// End erases the line of progress, and returns Err.
func (l *Log) End() error { return l.Page().Err() }

// eraseLine moves the cursor to the first column, and clears the line.
const eraseLine = "\r\x1b[K"

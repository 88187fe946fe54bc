package lenient

import (
	"bufio"
	"bytes"
	"encoding/json"
	"encoding/json/jsontext"
	"errors"
	"io"
	"strings"
)

// body rewrites a response one object at a time, so that the oversized ones are never in memory together.
type body struct {
	io.Closer
	// repair is applied to each object.
	repair func([]byte) []byte
	// in reads the original response, and out holds the rewritten bytes that Read has not returned yet.
	in      lookahead
	out     bytes.Buffer
	decoder jsontext.Decoder
	// next copies the next part of in to out: a watch event, a list or an object. It returns io.EOF at the end of the response.
	next func() error
	// err is the error of next, which every later Read returns.
	err error
}

// Read implements io.Reader.
func (b *body) Read(p []byte) (int, error) {
	if b.out.Len() == 0 && b.err == nil {
		b.err = b.next()
	}
	if b.err != nil {
		return 0, b.err
	}
	return b.out.Read(p)
}

// copyEvent copies one watch event, and ends its line.
func (b *body) copyEvent() error {
	err := b.copyEnvelope()
	b.out.WriteByte('\n')
	return err
}

// copyEnvelope copies a list or a watch event, and repairs each of its members and items.
//
// An object may be nested as deeply as a decoder allows, and a decoder that had read the envelope would count its levels
// too. So the envelope's punctuation is only copied. The client checks it when it decodes the result.
func (b *body) copyEnvelope() error {
	// The envelope is an object, and the items are in an array directly below it.
	const openers = "{["

	depth := 0
	for {
		ahead, err := b.in.Peek(1)
		// A response that ends inside a list must fail, or the missing objects would look deleted.
		if b.out.Len() > 0 && errors.Is(err, io.EOF) {
			return io.ErrUnexpectedEOF
		}
		if err != nil {
			return err
		}

		char := ahead[0]
		switch {
		case strings.IndexByte(" \t\r\n", char) >= 0:
			_, _ = b.in.Discard(1) // it is buffered
			continue
		case depth < len(openers) && char == openers[depth]:
			depth++
		case char == '}' || char == ']':
			depth--
		case char != ',' && char != ':':
			if err := b.copyValue(); err != nil {
				return err
			}
			continue
		}

		b.out.WriteByte(char)
		_, _ = b.in.Discard(1)
		if depth <= 0 {
			return nil
		}
	}
}

// copyValue copies the next JSON value, and repairs it. The value has the whole nesting limit to itself.
func (b *body) copyValue() error {
	b.decoder.Reset(&b.in, json.DefaultOptionsV1())
	raw, err := b.decoder.ReadValue()
	if err != nil {
		return err
	}

	b.in.consumeAllBut(len(b.decoder.UnreadBuffer()))
	b.out.Write(b.repair(raw))
	return nil
}

// lookahead is a reader that keeps the bytes of its last Read, because a decoder reads past the end of its value.
type lookahead struct {
	*bufio.Reader
	// kept is the number of buffered bytes that Read has already returned.
	kept int
}

// Read implements io.Reader. It waits for no more than one byte, so that a watch delivers each event at once.
func (l *lookahead) Read(p []byte) (int, error) {
	l.consumeAllBut(0)
	if _, err := l.Peek(1); err != nil {
		return 0, err
	}

	buffered, _ := l.Peek(l.Buffered())
	l.kept = copy(p, buffered)
	return l.kept, nil
}

// consumeAllBut drops the bytes of the last Read, except for the final n, which will be read again.
func (l *lookahead) consumeAllBut(n int) {
	_, _ = l.Discard(l.kept - n) // they are buffered
	l.kept = 0
}

// Package saved writes a text in the ways in which editors and shells save it.
package saved

import (
	"encoding/binary"
	"strings"
	"unicode/utf16"
)

// Forms returns text in each common encoding and line ending, by name. The > of Windows PowerShell 5 writes "UTF-16LE, CRLF".
func Forms(text string) map[string][]byte {
	forms := map[string][]byte{}
	for ending, lines := range map[string]string{
		"LF":                  text,
		"CRLF":                strings.ReplaceAll(text, "\n", "\r\n"),
		"no final line break": strings.TrimSuffix(text, "\n"),
	} {
		forms["UTF-8, "+ending] = []byte(lines)
		forms["UTF-8 with BOM, "+ending] = []byte("\ufeff" + lines)
		forms["UTF-16LE, "+ending] = inUTF16(lines, binary.LittleEndian)
		forms["UTF-16BE, "+ending] = inUTF16(lines, binary.BigEndian)
	}
	return forms
}

func inUTF16(text string, order binary.AppendByteOrder) (encoded []byte) {
	for _, unit := range utf16.Encode([]rune("\ufeff" + text)) {
		encoded = order.AppendUint16(encoded, unit)
	}
	return encoded
}

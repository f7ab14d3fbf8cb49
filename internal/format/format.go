// Package format holds the version of everything that ssmr stores or sends between nodes, and the
// decoder for the formats that are JSON. docs/formats.md lists the formats and says how to change one.
package format

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io"
)

// Version identifies the formats of the data directory and of the messages between nodes. It must
// be raised whenever one of them changes. The cluster handshake sends it as one byte.
const Version = 7

// VersionError reports a peer or stored data whose format version is not Version.
type VersionError struct {
	Subject string // what has the other version, such as `node "n2"`
	Version int
}

// Error names both versions.
func (e *VersionError) Error() string {
	age := "an older"
	if e.Version > Version {
		age = "a newer"
	}
	return fmt.Sprintf("%s has format version %d, of %s ssmr-server; this server requires format version %d", e.Subject, e.Version, age, Version)
}

// Check returns a *VersionError if version is not Version.
func Check(subject string, version int) error {
	if version != Version {
		return &VersionError{Subject: subject, Version: version}
	}
	return nil
}

// Unmarshal is like json.Unmarshal, but fails if data has a field that v lacks. Ignoring the
// field would lose stored data silently, or let replicas diverge.
//
// A type with its own UnmarshalJSON method must call Unmarshal there too, because encoding/json
// does not pass its options on.
func Unmarshal(data []byte, v any) error {
	d := json.NewDecoder(bytes.NewReader(data))
	d.DisallowUnknownFields()
	if err := d.Decode(v); errors.Is(err, io.EOF) {
		return io.ErrUnexpectedEOF
	} else if err != nil {
		return err
	}
	if rest := bytes.TrimLeft(data[d.InputOffset():], " \t\r\n"); len(rest) > 0 {
		return fmt.Errorf("json: %d bytes follow the value", len(rest))
	}
	return nil
}

// PeekVersion returns the version number that is stored under the nested keys in path in a JSON object, or 0 if
// there is none. It ignores all other fields. Call it before Unmarshal, so that a document in another format version
// is reported as a version mismatch instead of as having unknown fields.
func PeekVersion(data []byte, path ...string) int {
	for _, key := range path {
		var fields map[string]json.RawMessage
		if json.Unmarshal(data, &fields) != nil {
			return 0
		}
		data = fields[key]
	}
	var version int
	if json.Unmarshal(data, &version) != nil {
		return 0
	}
	return version
}

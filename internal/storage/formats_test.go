package storage

import (
	"testing"

	"github.com/ssmr/ssmr/internal/format/formattest"
)

func TestFormats(t *testing.T) {
	g := formattest.Open(t, "storage")
	g.Constants("format of Pebble's files", formattest.Names{"major version": formatMajor})
	g.Bytes("key of the format version", keyFormat)
	g.Bytes("key of a Raft group's layout", keyLayout(0x01020304))
	g.Bytes("key of a node's record", keyNodeRecord("name"))
	g.Constants("files of a store", formattest.Names{"sync points": syncPointsFile})
	g.Bytes("sync points", appendSyncPoints(nil, map[string]int64{"000002.log": 0x0102, "MANIFEST-000001": 0x0304}))
	p := makePrefix(0x01020304, 0x0506)
	g.Bytes("key of a Raft group's metadata", p.key(nil, kindMeta, nil, []byte("key")))
	g.Bytes("key of a state machine", p.key(nil, kindUser, new(Space).Part(300).part, []byte("key")))
	g.Bytes("layout of a Raft group", (&spaceLayout{
		generationPrefix: p, exceptions: map[string]*generationPrefix{"\x01": makePrefix(7, 8), "\x02": nil},
		obsolete: []storedPart{{makePrefix(9, 10), "\x03"}},
	}).encode())
}

package storage

import (
	"bytes"
	"maps"
	"testing"
)

func FuzzScanRecords(f *testing.F) {
	f.Add([]byte("\x00\x00\x00\x00\x00\x00\x05\x02\x00\x00\x00"), uint32(1))
	f.Fuzz(func(t *testing.T, b []byte, fileNumber uint32) {
		scan, err := scanRecords(bytes.NewReader(b), fileNumber, func(start []byte) { parseOldestLiveWAL(start) })
		if err != nil || scan.end > int64(len(b)) {
			t.Errorf("%+v, %v", scan, err)
		}
		parseOldestLiveWAL(b)
		lastRecordStart(b, fileNumber)
	})
}

func FuzzSyncPoints(f *testing.F) {
	f.Add(appendSyncPoints(nil, map[string]int64{"000002.log": 1234, "MANIFEST-000001": 99}))
	f.Fuzz(func(t *testing.T, b []byte) {
		if offsets, ok := decodeSyncPoints(b); ok {
			if again, _ := decodeSyncPoints(appendSyncPoints(nil, offsets)); !maps.Equal(offsets, again) {
				t.Errorf("%v became %v", offsets, again)
			}
		}
	})
}

package spill

import (
	"bytes"
	"testing"
)

func TestFilesAreEncrypted(t *testing.T) {
	file := open(t, 1<<30).Account().NewTempFile(nil)
	defer file.Close()
	record := bytes.Repeat([]byte("a secret"), BufferBytes/4)
	var versions [2][BufferBytes]byte
	for i := range versions { // the second run reuses the blocks
		run := file.Run()
		if err := run.Append(record); err != nil {
			t.Fatal(err)
		}
		if _, err := file.file.ReadAt(versions[i][:], run.blocks[1]*BufferBytes); err != nil {
			t.Fatal(err)
		}
		if bytes.Contains(versions[i][:], []byte("a secret")) {
			t.Error("the file contains the record")
		}
		reader := run.Reader()
		if got, _, err := reader.Next(); !bytes.Equal(got, record) {
			t.Errorf("read %d other bytes, %v", len(got), err)
		}
		reader.Close()
		run.Release()
	}
	if versions[0] == versions[1] {
		t.Error("equal blocks have the same ciphertext")
	}
}

package backups

import (
	"bytes"
	"testing"

	"github.com/ssmr/ssmr/internal/format/formattest"
)

func TestFormats(t *testing.T) {
	g := formattest.Open(t, "backup-contents")
	formattest.JSON[image](g, "catalog file")
	formattest.JSON[contents](g, "contents of the manifest")
	g.Lines("file names", catalogFile, placementsFile, rowsFile(16384))
	file, err := store(t, twoRecords).Open(t.Context(), "file")
	if err != nil {
		t.Fatal(err)
	}
	defer file.Close()
	var records bytes.Buffer
	if _, err := records.ReadFrom(file); err != nil {
		t.Fatal(err)
	}
	g.Bytes("records", records.Bytes())
}

package backups

import (
	"bytes"
	"testing"

	"github.com/ssmr/ssmr/internal/changelog"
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

	g.Lines("file names of a base", baseFile)
	formattest.JSON[catalogChange](g, "catalog change")
	formattest.JSON[changelog.SequenceVersion](g, "sequence version")
	g.Constants("records of a segment", formattest.Names{
		"version": versionRecord, "row": rowRecord, "delete": deleteRecord, "sequences": sequencesRecord, "catalog": catalogRecord,
	})
	g.Bytes("header of a segment's record", appendRecordHeader(nil, rowRecord, 8, 3))
	g.Bytes("start of a row record", appendChangeHead(nil, 2, "id"))
}

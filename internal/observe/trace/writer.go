package trace

import (
	"bufio"
	"bytes"
	"encoding/json"
	"os"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/object"
)

// fileWriter writes commands to the trace file, each preceded by any table and partition lines that it needs. It is
// not safe for concurrent use.
type fileWriter struct {
	cfg  Config
	file *os.File
	out  *bufio.Writer
	size int64

	tables     map[object.TableID]tableState // the table versions last written to this file
	snapshot   *catalog.Snapshot             // the snapshot whose partitions were last checked for changes
	partitions []byte                        // the partitions line last written
}

// open opens the file and appends the header of a new recording.
func (w *fileWriter) open() error {
	f, size, err := openFile(w.cfg.File)
	if err != nil {
		return err
	}
	w.file, w.out, w.size = f, bufio.NewWriterSize(f, 64<<10), size
	w.tables, w.snapshot, w.partitions = make(map[object.TableID]tableState), nil, nil
	if size > 0 { // terminate a last line that a crash may have truncated
		if err := w.writeRawLine(nil); err != nil {
			return err
		}
	}
	return w.writeLine(Line{Trace: &Header{Version: Version, Node: string(w.cfg.Node), At: w.cfg.Clock().UTC(), Region: w.cfg.Region}})
}

func (w *fileWriter) close() error {
	err := w.out.Flush()
	if closing := w.file.Close(); err == nil {
		err = closing
	}
	return err
}

// writeCommand writes a command's line. Before that it rotates the file if necessary and writes any changed
// partition and table definitions.
func (w *fileWriter) writeCommand(c queuedCommand) error {
	if w.size > w.cfg.Size/2 {
		if err := w.rotate(); err != nil {
			return err
		}
	}
	if snap := w.cfg.Catalog(); snap != w.snapshot {
		w.snapshot = snap
		line, err := json.Marshal(Line{Partitions: describePartitions(snap)})
		if err != nil {
			return err
		}
		if len(snap.Partitions) > 0 && !bytes.Equal(line, w.partitions) {
			w.partitions = line
			if err := w.writeRawLine(line); err != nil {
				return err
			}
		}
	}
	for _, t := range c.tables {
		if err := w.writeTable(t); err != nil {
			return err
		}
	}
	return w.writeRawLine(c.line)
}

// writeTable describes a table, unless the file already has its current description. It first describes the tables that
// it references, because a simulation may let its rows follow theirs.
func (w *fileWriter) writeTable(t *catalog.Table) error {
	state := tableState{t.Version, localToGroup(w.snapshot, t)}
	if known, found := w.tables[t.ID]; found && known == state {
		return nil
	}
	w.tables[t.ID] = state
	for i := range t.ForeignKeys {
		if parent := w.snapshot.TableByOID(t.ForeignKeys[i].Parent); parent != nil && parent.OID != t.OID {
			if err := w.writeTable(parent); err != nil {
				return err
			}
		}
	}
	return w.writeLine(Line{Table: describeTable(w.snapshot, t)})
}

// tableState changes whenever the description of a table does. An option of a sequence does not change the version.
type tableState struct {
	version      object.SchemaVersion
	localToGroup bool
}

// rotate renames the current file and starts a new one.
func (w *fileWriter) rotate() error {
	if err := w.close(); err != nil {
		return err
	}
	if err := os.Rename(w.cfg.File, rotatedName(w.cfg.File)); err != nil {
		return err
	}
	return w.open()
}

func (w *fileWriter) writeLine(l Line) error {
	text, err := json.Marshal(l)
	if err != nil {
		return err
	}
	return w.writeRawLine(text)
}

func (w *fileWriter) writeRawLine(line []byte) error {
	w.size += int64(len(line)) + 1
	if _, err := w.out.Write(line); err != nil {
		return err
	}
	return w.out.WriteByte('\n')
}

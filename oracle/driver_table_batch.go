package oracle

import (
	"cmp"
	"slices"
	"sync"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/format"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/testhooks/inject"
)

const (
	// parallelTables is the number of individual commands that are sent to a partition concurrently, so that they can share a
	// log entry.
	parallelTables = 32
	// minBatchCommands is the smallest batch. Fewer commands gain nothing from one, and would lose a round trip if it stopped.
	minBatchCommands = 8
	// maxBatchBytes keeps a batch within the budget of a partition's log entry.
	maxBatchBytes = 256 << 10
	// dropBytes is the size of a descriptor whose installation costs as much as a drop.
	dropBytes = maxBatchBytes / parallelTables
)

// tableCommand is an InstallTable or a DropTable.
type tableCommand struct {
	body  command.Body
	table *catalog.Table // for an entry table, the table of its index
	bytes int
}

// installCommands returns the commands that install tables and their entry tables. It ignores nil elements.
func installCommands(tables []*catalog.Table) (list []tableCommand) {
	var encoded []byte
	for _, t := range tables {
		if t == nil {
			continue
		}
		for _, one := range append(t.EntryTables(nil), t) {
			encoded = command.AppendTable(encoded[:0], one)
			list = append(list, tableCommand{command.NewInstallTable(one), t, len(encoded)})
		}
	}
	return list
}

func dropCommands(tables []*catalog.Table) (list []tableCommand) {
	for _, t := range tables {
		list = append(list, tableCommand{&command.DropTable{Table: t.ID}, t, dropBytes})
	}
	return list
}

// executeFunc executes a command in one partition.
type executeFunc func(command.Body) (outcome any, err error)

func (d *driver) executeIn(p object.PartitionID) executeFunc {
	return func(body command.Body) (any, error) { return d.execute(p, 0, body) }
}

// sendTableCommands executes commands in batches. It skips those whose table is not needed by the time of their batch. needed may
// be nil.
func (d *driver) sendTableCommands(list []tableCommand, needed func(*catalog.Table) bool, execute executeFunc) error {
	var batch []command.Body
	bytes := 0
	for _, c := range list {
		if bytes+c.bytes > maxBatchBytes {
			if err := d.sendBatch(batch, execute); err != nil {
				return err
			}
			batch, bytes = nil, 0
		}
		if needed == nil || needed(c.table) {
			batch = append(batch, c.body)
			bytes += c.bytes
		}
	}
	return d.sendBatch(batch, execute)
}

// sendBatch executes commands as one command.TableBatch if it can. It sends the remaining ones individually, so that each waits for
// its own locks and reports its own error.
func (d *driver) sendBatch(commands []command.Body, execute executeFunc) error {
	if len(commands) >= inject.Shrink(inject.CatalogPieces, minBatchCommands, 1) && d.machine.Snapshot().Cluster.Has(format.LargeCatalogs) {
		outcome, err := execute(&command.TableBatch{Commands: commands})
		if err != nil {
			return err
		}
		if result, _ := outcome.(*command.Result); result != nil {
			commands = commands[result.Affected:]
		}
	}
	for some := range slices.Chunk(commands, parallelTables) {
		errs := make([]error, len(some))
		var wg sync.WaitGroup
		for i, c := range some {
			wg.Go(func() { _, errs[i] = execute(c) })
		}
		wg.Wait()
		if err := cmp.Or(errs...); err != nil {
			return err
		}
	}
	return nil
}

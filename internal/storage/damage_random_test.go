//go:build long

package storage_test

import (
	"bytes"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/ssmr/ssmr/internal/storage"
	"github.com/ssmr/ssmr/internal/storage/storagetest"
	"github.com/ssmr/ssmr/internal/testhooks/testrand"
)

// fileFaults returns ways to damage a file, by description. A nil result removes the file.
func fileFaults(content []byte, rnd *rand.Rand) map[string][]byte {
	faults := map[string][]byte{"removed": nil}
	used := len(bytes.TrimRight(content, "\x00"))
	if used == 0 {
		return faults
	}
	faults["emptied"] = []byte{}
	for _, at := range []int{used - 1, rnd.IntN(used)} {
		flipped, zeroed := slices.Clone(content), slices.Clone(content)
		flipped[at] ^= 0x55
		clear(zeroed[at:min(at+4096, used)])
		faults[fmt.Sprint("flipped at ", at)] = flipped
		faults[fmt.Sprint("zeroed at ", at)] = zeroed
		faults[fmt.Sprint("truncated at ", at)] = content[:at]
	}
	return faults
}

// TestDamageIsNeverSilent damages each file of a store in several ways. The store must report the damage or return all
// synced keys; after a kill it may lack the final record. Salvage must return correct values and admit its gaps.
func TestDamageIsNeverSilent(t *testing.T) {
	if testing.Short() {
		t.Skip("a long computation on one goroutine")
	}
	rnd := testrand.New(t)
	for _, forLog := range []bool{true, false} {
		killed, closed := writtenStore(t, forLog)
		for disk, minKeys := range map[*storagetest.Disk]int{killed: writtenKeys - 1, closed: writtenKeys} {
			names, _ := disk.Files("dir")
			for _, name := range names {
				content, _ := disk.ReadFile("dir/" + name)
				for what, damaged := range fileFaults(content, rnd) {
					what = fmt.Sprintf("log store %t, killed %t: %s %s", forLog, disk == killed, name, what)
					disk := disk.Copy()
					if damaged != nil {
						write(t, disk, "dir/"+name, damaged)
					} else if err := disk.RemoveFile("dir/" + name); err != nil {
						t.Fatal(err)
					}
					numbers, err := readNumbers(t, "dir", damageOptions(disk.Copy(), forLog))
					if err == nil && len(numbers) < minKeys || err != nil && !errors.Is(err, storage.ErrCorrupt) {
						t.Errorf("%s: %d keys, error %v", what, len(numbers), err)
					}
					if err != nil {
						checkSalvage(t, what, damageOptions(disk, forLog))
					}
				}
			}
		}
	}
}

package storage_test

import (
	"testing"
	"time"

	"github.com/ssmr/ssmr/internal/storage/storagetest"
	"github.com/ssmr/ssmr/internal/testhooks/poll"
)

func TestDiskWaitReportsHungOperations(t *testing.T) {
	for name, op := range map[string]storagetest.Op{"write": storagetest.Write, "sync": storagetest.Sync} {
		t.Run(name, func(t *testing.T) {
			disk := storagetest.NewDisk()
			s := open(t, disk)
			resume := disk.Stall(op)
			synced := make(chan error)
			go func() { synced <- s.Sync(t.Context()) }()
			poll.Until(t, "DiskWait reports the hung operation", func() bool { return s.DiskWait() >= 20*time.Millisecond })
			resume()
			if err := <-synced; err != nil {
				t.Fatal(err)
			}
			if err := s.Close(); err != nil || s.DiskWait() != 0 {
				t.Errorf("Close returns %v, and DiskWait then returns %s; want nil and 0", err, s.DiskWait())
			}
		})
	}
}

package planner

import (
	"context"
	"time"

	"github.com/ssmr/ssmr/internal/datum"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/planner/settings"
)

// setFunctions fills in the values and callbacks that session-dependent SQL functions use.
func (s *Session) setFunctions() {
	f := &s.functions
	f.User, f.SessionUser, f.Database = s.derived.acting.name, s.derived.owner.name, s.startup.Database
	f.Version = "PostgreSQL " + settings.ServerVersion + " (ssmr " + s.backend.cfg.Version + ")"
	f.PID = int32(s.startup.PID)
	f.Clock = func() int64 { return datum.Micros(s.backend.deps.Clock.Now()) }
	f.Setting = s.currentSetting
	f.SetSetting = s.setConfig
	f.Sequence, f.SetSequence, f.SerialSequence = s.sequence, s.setSequence, s.serialSequence
	f.Sleep = s.sleep
	f.ExportSnapshot = s.exportSnapshot
	f.CheckTable = s.checkTable
	f.CursorKey = s.cursorKey
	f.Privilege = s.hasPrivilege
	f.Catalog = s.callCatalog
	f.AdvisoryLock = s.advisoryLock
	f.Notify, f.Channels = s.notify, s.channels
	f.Signal = s.signal
}

func (s *Session) currentSetting(name string) (string, bool) {
	_, key := settings.Find(name)
	return s.displayedSetting(key)
}

// setConfig implements set_config.
func (s *Session) setConfig(name, value string, local bool) (string, error) {
	_, key := settings.Find(name)
	if s.tx.txn != nil {
		if err := s.guardSideEffect(); err != nil { // a replay would run earlier statements with the new value
			return "", err
		}
	}
	if err := s.set(name, value, local); err != nil {
		return "", err
	}
	v, _ := s.displayedSetting(key)
	return v, nil
}

// sleep implements pg_sleep.
func (s *Session) sleep(seconds float64) error {
	if seconds <= 0 || s.ctx == nil {
		return nil
	}
	d := time.Duration(min(seconds, 1e9) * float64(time.Second))
	t := time.NewTimer(d)
	defer t.Stop()
	select {
	case <-t.C:
		return nil
	case <-s.ctx.Done():
		return context.Cause(s.ctx)
	}
}

// checkTable implements ssmr.check_table.
func (s *Session) checkTable(table uint32) ([]string, error) {
	return s.backend.deps.Executor.CheckTable(s.ctx, object.OID(table), s.derived.settings)
}

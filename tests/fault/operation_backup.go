package main

import (
	"context"
	"fmt"
	"sync"
	"sync/atomic"
)

// takenBackup is a backup and the time span of its statement.
type takenBackup struct {
	result
	id string
}

// restoredCopy is an attempt to restore a backup as a new database.
type restoredCopy struct {
	result
	backup   takenBackup
	database string
}

// backupLog records the backups and restores of a combination.
type backupLog struct {
	url           string
	restoresGroup atomic.Bool // restoreGroup is running

	mu     sync.Mutex // guards the fields below
	latest *takenBackup
	copies []*restoredCopy
}

func backUp(s *injector) {
	s.announce("take a backup")
	s.inBackground(s.backups.take)
}

func restore(s *injector) {
	s.announce("restore a backup")
	s.inBackground(func(c *client) {
		if s.backups.restoreLatest(c) == nil {
			s.backups.take(c)
			s.backups.restoreLatest(c)
		}
	})
}

// copyDatabase uses the running database as a template. The statement counts as both a backup and its restore.
func copyDatabase(s *injector) {
	s.announce("copy the database")
	s.inBackground(func(c *client) {
		b := &s.backups
		b.mu.Lock()
		r := &restoredCopy{database: fmt.Sprint("copied", len(b.copies))}
		b.copies = append(b.copies, r)
		b.mu.Unlock()
		r.result = c.exec("CREATE DATABASE " + r.database + " TEMPLATE postgres")
		r.backup.result = r.result
	})
}

func (b *backupLog) take(c *client) {
	var taken takenBackup
	if taken.result = c.exec("BACKUP TO '"+b.url+"'", &taken.id, nil, nil, nil); taken.outcome == done {
		b.mu.Lock()
		defer b.mu.Unlock()
		b.latest = &taken
	}
}

// restoreLatest returns nil if there is no backup.
func (b *backupLog) restoreLatest(c *client) *restoredCopy {
	b.mu.Lock()
	if b.latest == nil {
		b.mu.Unlock()
		return nil
	}
	r := &restoredCopy{backup: *b.latest, database: fmt.Sprint("restored", len(b.copies))}
	b.copies = append(b.copies, r)
	b.mu.Unlock()
	r.result = c.exec(fmt.Sprintf("RESTORE DATABASE postgres AS %s FROM '%s' BACKUP '%s'", r.database, b.url, r.backup.id))
	return r
}

// audit restores the latest backup, and gives the ledger an audit of each restored database. Such an audit counts as a
// read that ran during the backup. Call it after all failures and operations have ended.
func (b *backupLog) audit(c *client, l *ledger) {
	if r := b.restoreLatest(c); r != nil && r.err != nil {
		c.verdict.addf("backups", "a restore failed after all failures had ended: %s", describeError(r.err))
	}
	for _, r := range b.copies {
		var exists bool
		if !c.execUntilDone("SELECT EXISTS (SELECT FROM pg_database WHERE datname = '"+r.database+"')", &exists) {
			return
		}
		if r.outcome != unknown && exists != (r.outcome == done) {
			c.verdict.addf("backups", "database %s exists: %t; its restore: %s", r.database, exists, r.span())
		} else if exists {
			if err := r.audit(c.node, l); err != nil {
				c.verdict.addf("backups", "could not read database %s: %s", r.database, describeError(err))
			}
		}
	}
}

func (r *restoredCopy) audit(n *node, l *ledger) error {
	ctx, cancel := context.WithTimeout(context.Background(), scaleStallLimit)
	defer cancel()
	conn, err := n.ConnectDSN(ctx, n.DSN()+"&dbname="+r.database)
	if err != nil {
		return err
	}
	defer conn.Close(ctx)
	a, err := l.readMeasures(ctx, &operation{conn: conn}, true)
	if err == nil {
		a.result, a.source = r.backup.result, "the backup in database "+r.database
		l.addAudit(a)
	}
	return err
}

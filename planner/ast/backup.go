package ast

// Backup is BACKUP [DATABASE <name>] TO '<url>'.
type Backup struct {
	Pos
	Database string // empty for the whole cluster
	URL      string // may contain credentials
}

// Restore is RESTORE [DATABASE <name> [AS <new name>]] FROM '<url>' [BACKUP '<id>'] [AS OF '<time>'].
type Restore struct {
	Pos
	Database string // empty for everything in the backup
	NewName  string
	URL      string  // may contain credentials
	ID       string  // empty for the latest backup
	AsOf     *string // nil for the instant of the backup
}

func (*Backup) class() Class  { return Class{Subject: BackupSubject} }
func (*Restore) class() Class { return Class{Subject: RestoreSubject} }

package catalog

import (
	"cmp"
	"slices"

	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/pgerror"
)

// Setting is a value that a parameter begins with in sessions of a role, of a database, or of
// both.
type Setting struct {
	Role     object.RoleID `json:"role,omitempty"`     // 0: every role's
	Database string        `json:"database,omitempty"` // empty: every database's
	Name     string        `json:"name"`
	Value    string        `json:"value"`
}

// SettingChange replaces a setting, or removes it.
type SettingChange struct {
	Setting
	// Remove says that it is removed, without a Name all of that role and database but ShareSetting.
	Remove bool `json:"remove,omitempty"`
	// Of is the database that has to have the name still, or it is 40001; 0: any, or none.
	Of object.OID `json:"of,omitempty"`
	// Keep names one more that stays where all are removed.
	Keep string `json:"keep,omitempty"`
}

// Bounds of settings.
const (
	// MaxSettings is how many there can be, of all roles and databases.
	MaxSettings     = 1000
	maxSettingBytes = 1 << 10
)

// ShareSetting is the parameter of a role that says how much of the catalog's room it may have, in percent. Only superusers set it.
const ShareSetting = "ssmr.catalog_share"

// ReplicationSetting is the other parameter that only superusers set.
const ReplicationSetting = "session_replication_role"

func compareSettings(a, b Setting) int {
	return cmp.Or(cmp.Compare(a.Role, b.Role), cmp.Compare(a.Database, b.Database), cmp.Compare(a.Name, b.Name))
}

// Apply makes the change. settings stay as they are; what is returned is in their order: by role,
// database and name.
func (c *SettingChange) Apply(settings []Setting) ([]Setting, *pgerror.Error) {
	next := slices.DeleteFunc(slices.Clone(settings), func(s Setting) bool {
		return s.Role == c.Role && s.Database == c.Database && (s.Name == c.Name || c.Name == "" && s.Name != ShareSetting && s.Name != c.Keep)
	})
	if c.Remove {
		return next, nil
	}
	if len(c.Value) > maxSettingBytes || len(c.Name) > maxSettingBytes || len(next) >= MaxSettings {
		return nil, pgerror.New(pgerror.ProgramLimitExceeded, "roles and databases can have %d settings of %d bytes", MaxSettings, maxSettingBytes)
	}
	at, _ := slices.BinarySearchFunc(next, c.Setting, compareSettings)
	return slices.Insert(next, at, c.Setting), nil
}

// SettingsOf returns the values that parameters begin with in a session, by their names. What is
// said of the role goes before what is said of the database, and what is said of both before
// either.
func (s *Snapshot) SettingsOf(role object.RoleID, database string) map[string]string {
	values := make(map[string]string)
	for _, of := range []Setting{{}, {Database: database}, {Role: role}, {Role: role, Database: database}} {
		for _, found := range s.Settings {
			if found.Role == of.Role && found.Database == of.Database {
				values[found.Name] = found.Value
			}
		}
	}
	return values
}

package catalog

import (
	"cmp"
	"slices"

	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/sql/pgerror"
)

// Setting is the session default of a run-time parameter for a role, a database, or a role in a database.
type Setting struct {
	Role     object.RoleID `json:"role,omitempty"`     // 0 for all roles
	Database string        `json:"database,omitempty"` // empty for all databases
	Name     string        `json:"name"`
	Value    string        `json:"value"`
}

// SettingChange sets or removes a Setting.
type SettingChange struct {
	Setting
	// Remove deletes the setting. If Name is empty, it deletes all settings of that role and database, except
	// QuotaSetting and the parameter that the Keep field names.
	Remove bool `json:"remove,omitempty"`
	// DatabaseOID, if not 0, is the expected OID of the database that the Database field names. If the name no
	// longer refers to that database, the change fails with 40001.
	DatabaseOID object.OID `json:"of,omitempty"`
	// Keep names an additional parameter to preserve when all settings are removed.
	Keep string `json:"keep,omitempty"`
}

// Limits on settings.
const (
	// MaxSettings is the maximum number of settings over all roles and databases.
	MaxSettings     = 1000
	maxSettingBytes = 1 << 10
)

// QuotaSetting is the parameter that limits a role's share of the catalog's capacity, in percent. Only superusers
// can set it.
const QuotaSetting = "ssmr.catalog_share"

// ReplicationSetting is the parameter session_replication_role. Like QuotaSetting, only superusers can set it.
const ReplicationSetting = "session_replication_role"

func compareSettings(a, b Setting) int {
	return cmp.Or(cmp.Compare(a.Role, b.Role), cmp.Compare(a.Database, b.Database), cmp.Compare(a.Name, b.Name))
}

// Apply returns the settings that result from the change, without modifying its argument. The argument and the
// result are sorted by role, database and name.
func (c *SettingChange) Apply(settings []Setting) ([]Setting, *pgerror.Error) {
	next := slices.DeleteFunc(slices.Clone(settings), func(s Setting) bool {
		return s.Role == c.Role && s.Database == c.Database && (s.Name == c.Name || c.Name == "" && s.Name != QuotaSetting && s.Name != c.Keep)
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

// SettingsOf returns the initial parameter values of a session, keyed by name. Settings for the role override those
// for the database. Settings for the role in that database override both.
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

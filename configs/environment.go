package configs

import (
	"fmt"
	"regexp"
	"slices"
	"strings"

	"github.com/spf13/viper"
)

const envPrefix = "SSMR_"

func envName(setting string) string {
	return envPrefix + strings.ToUpper(strings.NewReplacer(".", "_", "-", "_").Replace(setting))
}

// serviceLinkVariable matches the variables that Kubernetes and docker --link inject for a
// service named ssmr or ssmr-<suffix>. They share our prefix but are not settings.
var serviceLinkVariable = regexp.MustCompile(`^SSMR_(\w+_)?(` +
	`SERVICE_(HOST|PORT(_\w+)?)=|` +
	`PORT=\w+://|PORT_\d+_(TCP|UDP|SCTP)(_(PROTO|PORT|(PORT_)?(START|END)|ADDR))?=|` +
	`NAME=/|ENV_\w+=)`)

// migrateVariables belong to "ssmr-server migrate". A node may be started from the same shell.
var migrateVariables = []string{"SSMR_MIGRATE_SOURCE", "SSMR_MIGRATE_TARGET", "SSMR_MIGRATE_PUBLISHER"}

// readEnvironment copies the SSMR_ variables into v and records them in sources. It fails if
// a variable with that prefix is not a setting.
func readEnvironment(v *viper.Viper, environ []string, sources map[string]string) error {
	known := settingNames(envName)
	for _, entry := range environ {
		name, value, _ := strings.Cut(entry, "=")
		if !strings.HasPrefix(name, envPrefix) {
			continue
		}
		switch i := slices.Index(known, name); {
		case i >= 0:
			v.Set(settings[i].name, value)
			sources[settings[i].name] = "environment variable " + name
		case name != envName("config") && !slices.Contains(migrateVariables, name) && !serviceLinkVariable.MatchString(entry):
			return fmt.Errorf("unknown environment variable %s; %s", name, suggest(name, known, envName))
		}
	}
	return nil
}

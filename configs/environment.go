package configs

import (
	"fmt"
	"regexp"
	"strings"

	"github.com/spf13/viper"

	"github.com/ssmr/ssmr/internal/spelling"
)

const envPrefix = "SSMR"

func envName(key string) string {
	return envPrefix + "_" + strings.ToUpper(strings.NewReplacer(".", "_", "-", "_").Replace(key))
}

// ofPlatform matches variables that Kubernetes and docker --link put into the environment
// of whatever runs beside a service that is named ssmr, or ssmr-something. They are no
// business of this server.
var ofPlatform = regexp.MustCompile(`^SSMR_(\w+_)?(` +
	`SERVICE_(HOST|PORT(_\w+)?)=|` +
	`PORT=\w+://|PORT_\d+_(TCP|UDP|SCTP)(_(PROTO|PORT|(PORT_)?(START|END)|ADDR))?=|` +
	`NAME=/|ENV_\w+=)`)

func readEnvironment(v *viper.Viper, environ []string, sources map[string]string) error {
	byEnv := make(map[string]string, len(keys))
	known := make([]string, len(keys))
	for i, k := range keys {
		known[i] = envName(k.name)
		byEnv[known[i]] = k.name
	}
	for _, entry := range environ {
		name, value, _ := strings.Cut(entry, "=")
		if !strings.HasPrefix(name, envPrefix+"_") {
			continue
		}
		key, ok := byEnv[name]
		switch {
		case ok:
			v.Set(key, value)
			sources[key] = "environment variable " + name
		case name != envName("config") && !ofPlatform.MatchString(entry):
			return fmt.Errorf("environment: unknown variable %s; the nearest known one is %s", name, nearest(name, known))
		}
	}
	return nil
}

// nearest returns the known name that is reached from a wrong one with the fewest changes of
// characters. What a known name has beyond that does not count.
func nearest(wrong string, known []string) string {
	best, least := "", len(wrong)+1
	for _, name := range known {
		if _, distance := spelling.Distance(wrong, name); distance < least {
			best, least = name, distance
		}
	}
	return best
}

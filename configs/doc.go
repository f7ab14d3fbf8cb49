// Package configs loads and validates the configuration of an ssmr server.
//
// A setting can come from a command-line flag, an environment variable or a YAML file, in that
// order of precedence. For example, the setting "log.format" is --log-format on the command
// line, SSMR_LOG_FORMAT in the environment, and log: {format: ...} in the file.
//
//	cfg, err := configs.Load(args, os.Environ())
//
// A program that parses its own command line calls [AddFlags] and [FromFlags] instead.
//
// Unknown settings and invalid values are errors. The only unknown SSMR_ variables that are
// ignored are those of "ssmr-server migrate", and those that Kubernetes and Docker inject for a
// service named ssmr.
//
// All settings are defined in settings.go. After changing one, regenerate
// docs/reference/settings.md:
//
//	go test ./configs -run TestSettingsReference -rewrite
//
// This directory also contains example files: single.yaml for a single node, and
// cluster-n1.yaml to cluster-n3.yaml for three nodes on one machine. The subdirectories docker,
// systemd and kubernetes hold the files of docs/guides/deployment.md.
package configs

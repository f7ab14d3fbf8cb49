// Package verify implements `ssmr-server plugin verify`. It runs conformance checks on a placement policy plugin:
// normal requests, unusual input and process failures.
//
//	report, err := verify.Run(ctx, verify.Config{Program: "./geo-policy"})
//	report.Print(os.Stdout)
//	if !report.OK() { ... }
package verify

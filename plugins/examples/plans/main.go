// Command plans is an example placement policy that gives each tenant the limits and the isolation of its subscription plan.
package main

import "github.com/ssmr/ssmr/plugins/placement"

func main() { placement.Serve(plans{}) }

// Command tenant is an example placement policy that keeps each tenant's rows in one partition and gives big
// tenants dedicated partitions.
package main

import "github.com/ssmr/ssmr/plugins/placement"

func main() { placement.Serve(newTenantPolicy()) }

package advisor

import (
	"math"
	"slices"
)

// cohesion measures how well a layout keeps the rows of each transaction together, apart from chance.
type cohesion struct {
	transactions                           int
	weight, single, extraSites, roundTrips float64
	// merged describes the transactions that use several sites now, by the tree in which they start.
	merged []*popularity
}

// popularity is the distribution of transactions over the placement groups of a tree.
type popularity struct {
	tree    *tree
	byGroup map[string]float64
	weight  float64
	squares float64 // sum of the squares of byGroup
	// The weights of the transactions that use one site, and of those that use several placement groups of the tree.
	single, apart float64
}

// spread summarizes the visits of one transaction.
type spread struct {
	sites int  // see countSites
	first site // the first placement group; its tree is nil if there is none
	apart bool // the transaction also uses another placement group of that tree
	// roundTrips assumes that different sites are in different partitions.
	roundTrips int
}

func spreadOf(tx *transaction, visits []visit) spread {
	s := spread{sites: countSites(visits), roundTrips: roundTrips(tx, visits, func(v *visit) site { return v.site })}
	for i := range visits {
		if v := &visits[i]; s.first.tree == nil {
			s.first = v.site
		} else if v.tree == s.first.tree && v.key != s.first.key {
			s.apart = true
			break
		}
	}
	return s
}

func (c *cohesion) add(tx *transaction, s spread) {
	c.transactions++
	c.weight += tx.Weight
	c.extraSites += tx.Weight * float64(s.sites-1)
	c.roundTrips += tx.Weight * float64(s.roundTrips)
	if s.sites == 1 {
		c.single += tx.Weight
	}
	if s.first.tree == nil || !tx.scattered {
		return
	}
	i := slices.IndexFunc(c.merged, func(p *popularity) bool { return p.tree == s.first.tree })
	if i < 0 {
		i, c.merged = len(c.merged), append(c.merged, &popularity{tree: s.first.tree, byGroup: make(map[string]float64)})
	}
	p := c.merged[i]
	before := p.byGroup[s.first.key]
	p.byGroup[s.first.key] = before + tx.Weight
	p.squares += tx.Weight * (2*before + tx.Weight)
	p.weight += tx.Weight
	if s.sites == 1 {
		p.single += tx.Weight
	} else if s.apart {
		p.apart += tx.Weight
	}
}

// chance returns the probability that two unrelated transactions start in the same placement group.
func (p *popularity) chance() float64 { return p.squares / (p.weight * p.weight) }

// share returns the share of the transactions that use one site, less those that may have done so by chance. If two
// unrelated rows share a placement group with probability p, then each transaction whose rows were apart stands for
// p/(1-p) transactions whose rows met by chance. Their number has a negative binomial distribution, and share subtracts
// two standard deviations more than its mean.
func (c *cohesion) share() float64 {
	single, meanWeight := c.single, c.weight/float64(c.transactions)
	for _, p := range c.merged {
		if chance := p.chance(); chance < 1 {
			mean := p.apart * chance / (1 - chance)
			single -= min(p.single, mean+2*math.Sqrt(meanWeight*mean/(1-chance)))
		}
	}
	return single / c.weight
}

func (c *cohesion) meanExtraSites() float64 { return c.extraSites / c.weight }
func (c *cohesion) meanRoundTrips() float64 { return c.roundTrips / c.weight }

// maxCountedSites limits the result of countSites.
const maxCountedSites = 8

// countSites returns the number of distinct sites, or 1 if there is none.
func countSites(visits []visit) int {
	sites := make([]site, 0, maxCountedSites)
	for i := range visits {
		if visits[i].everywhere() || len(sites) == maxCountedSites {
			return maxCountedSites
		}
		if !slices.Contains(sites, visits[i].site) {
			sites = append(sites, visits[i].site)
		}
	}
	return max(len(sites), 1)
}

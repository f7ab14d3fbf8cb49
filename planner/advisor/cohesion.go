package advisor

import "slices"

// cohesion measures how well a layout keeps the rows of each transaction together, apart from chance.
type cohesion struct {
	weight, single, extraSites float64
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

func (c *cohesion) add(tx *transaction, visits []visit) {
	sites := countSites(visits)
	c.weight += tx.Weight
	c.extraSites += tx.Weight * float64(sites-1)
	if sites == 1 {
		c.single += tx.Weight
	}
	first := slices.IndexFunc(visits, func(v visit) bool { return v.tree != nil })
	if first < 0 || !tx.scattered {
		return
	}
	v := &visits[first]
	i := slices.IndexFunc(c.merged, func(p *popularity) bool { return p.tree == v.tree })
	if i < 0 {
		i, c.merged = len(c.merged), append(c.merged, &popularity{tree: v.tree, byGroup: make(map[string]float64)})
	}
	p := c.merged[i]
	p.squares += tx.Weight * (2*p.byGroup[v.key] + tx.Weight)
	p.byGroup[v.key] += tx.Weight
	p.weight += tx.Weight
	if sites == 1 {
		p.single += tx.Weight
	} else if slices.ContainsFunc(visits, func(o visit) bool { return o.tree == v.tree && o.key != v.key }) {
		p.apart += tx.Weight
	}
}

// share returns the share of the transactions that use one site, less those that did so by chance. If two unrelated
// rows share a placement group with probability p, then each transaction whose rows were apart stands for p/(1-p)
// transactions whose rows met by chance.
func (c *cohesion) share() float64 {
	single := c.single
	for _, p := range c.merged {
		if chance := p.squares / (p.weight * p.weight); chance < 1 {
			single -= min(p.single, p.apart*chance/(1-chance))
		}
	}
	return single / c.weight
}

func (c *cohesion) meanExtraSites() float64 { return c.extraSites / c.weight }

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

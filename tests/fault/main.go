package main

import (
	"flag"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/ssmr/ssmr/tests/lib/harness"
)

func main() {
	cfg, err := parse(os.Args[1:], os.Stderr)
	if err != nil {
		if err != flag.ErrHelp {
			fmt.Fprintln(os.Stderr, "fault:", err)
		}
		os.Exit(exitInconclusive)
	}
	if cfg.soak > 0 {
		os.Exit(soak(cfg, os.Args[1:]))
	}
	os.Exit(runAndPrint(cfg))
}

// runAndPrint performs one run, prints its verdict and returns the exit code.
func runAndPrint(cfg config) int {
	program := harness.NewStandaloneReporter("fault")
	defer program.Finish()
	v, err := start(cfg, program, func(format string, args ...any) { fmt.Printf(format+"\n", args...) })
	if err != nil {
		v = &verdict{}
		v.markInconclusive("%v", err)
	}
	v.print(os.Stdout)
	if v.code() != exitOK {
		fmt.Printf("seed %d; history: %s\n", cfg.seed, cfg.history)
		if cfg.combination != nil {
			fmt.Println("to repeat: go run ./tests/fault", cfg.combination)
		}
		if cfg.keep {
			program.Keep()
		}
	}
	return v.code()
}

// parse builds a config from the command-line arguments.
func parse(args []string, w io.Writer) (config, error) {
	var cfg config
	var traffic, chosen, scale, fixed, sequence string
	var combine bool
	flags := flag.NewFlagSet("fault", flag.ContinueOnError)
	flags.SetOutput(w)
	flags.BoolVar(&combine, "combination", false, "derive the cluster, the workloads and a sequence of operations and failures from the seed")
	flags.StringVar(&fixed, "choose", "", "with -combination, options that the seed does not choose, such as nodes=4,triggers,plugin=0,others=0")
	flags.StringVar(&sequence, "sequence", "", "with -combination, comma-separated operations and failures in place of the seed's")
	flags.DurationVar(&cfg.soak, "soak", 0, "run combinations with consecutive seeds for this long")
	flags.StringVar(&traffic, "traffic", "all", "comma-separated workloads, or all")
	flags.StringVar(&chosen, "failure", "kill,pause,netsplit", "comma-separated kinds of failure, or all, or none")
	flags.DurationVar(&cfg.duration, "duration", time.Minute, "length of the run, excluding startup and the final checks")
	flags.Uint64Var(&cfg.seed, "seed", 0, "seed for all random choices; 0 picks a random seed")
	flags.IntVar(&cfg.nodes, "nodes", 3, "number of nodes that the cluster starts with")
	flags.StringVar(&scale, "scale", "", "comma-separated sizes that the cluster reaches in turn, such as nodes=7+partitions=16,nodes=3; the run lasts until it has")
	flags.IntVar(&cfg.groups, "raft-groups", 0, "number of Raft groups that the four partitions share, 1 to 4; 0 uses 1 for odd seeds and 4 for even seeds")
	flags.IntVar(&cfg.clients, "clients", 4, "number of clients per workload")
	flags.StringVar(&cfg.program, "server", "", "path of an ssmr-server built with -tags fault,planted; if empty, one is built")
	flags.StringVar(&cfg.oldProgram, "old-server", "", "path of an ssmr-server of the previous format version, which every second node then runs")
	flags.StringVar(&cfg.plant, "plant", "", "bug of internal/testhooks/planted to plant in the server, such as "+plantNames())
	flags.StringVar(&cfg.history, "history", "", "path of the history file; if empty, one is created in the temporary directory")
	flags.BoolVar(&cfg.keep, "keep", false, "keep the nodes' data directories and logs after a violation")
	with := make(map[string]*bool)
	for _, b := range backgroundTasks {
		with[b.name] = flags.Bool(b.name, false, "also run in the background: "+b.help)
	}
	flags.Usage = func() { usage(flags) }
	if err := flags.Parse(args); err != nil {
		return cfg, err
	}
	if flags.NArg() > 0 {
		return cfg, fmt.Errorf("unexpected argument %q", flags.Arg(0))
	}
	if cfg.nodes < 1 || cfg.clients < 1 || cfg.duration <= 0 {
		return cfg, fmt.Errorf("-nodes, -clients and -duration must be positive")
	}
	var err error
	if cfg.scale, err = parseScale(scale); err != nil {
		return cfg, err
	}
	for _, b := range backgroundTasks {
		if *with[b.name] {
			cfg.background = append(cfg.background, b)
		}
	}
	if cfg.seed == 0 {
		cfg.seed = uint64(time.Now().UnixNano()) % 1_000_000
	}
	switch {
	case cfg.groups < 0 || cfg.groups > 4:
		return cfg, fmt.Errorf("-raft-groups must be from 0 to 4")
	case cfg.groups > 0:
	case cfg.plant != "" || cfg.seed%2 == 0: // some planted bugs cannot occur with a single Raft group
		cfg.groups = 4
	default:
		cfg.groups = 1
	}
	if cfg.history == "" {
		cfg.history = filepath.Join(os.TempDir(), fmt.Sprintf("ssmr-fault-%d-%d.jsonl", cfg.seed, os.Getpid()))
	}
	if combine || cfg.soak > 0 {
		err = cfg.drawCombination(fixed, sequence)
		return cfg, err
	}
	cfg.partitions, cfg.spare = partitions, joiningNodes(cfg.scale, cfg.nodes)
	return cfg, cfg.choose(traffic, chosen)
}

// choose looks up the workloads and failures by name and stores them in cfg.
func (cfg *config) choose(traffic, chosen string) error {
	if traffic == "all" {
		cfg.traffic = trafficKinds
	} else {
		for name := range strings.SplitSeq(traffic, ",") {
			k, ok := trafficKindNamed(name)
			if !ok {
				return fmt.Errorf("unknown traffic %q", name)
			}
			cfg.traffic = append(cfg.traffic, k)
		}
	}
	switch chosen {
	case "none":
		return nil
	case "all":
		cfg.failures = slices.DeleteFunc(slices.Clone(failures), func(f failure) bool { return cfg.checkFailure(f) != nil })
		return nil
	}
	for name := range strings.SplitSeq(chosen, ",") {
		f, ok := failureNamed(name, failures)
		if !ok {
			return fmt.Errorf("unknown failure %q", name)
		}
		if err := cfg.checkFailure(f); err != nil {
			return err
		}
		cfg.failures = append(cfg.failures, f)
	}
	return nil
}

// checkFailure returns an error if a failure cannot be injected into the configured cluster.
func (cfg *config) checkFailure(f failure) error {
	switch {
	case (f.losesData || f.name == "stall" || f.name == "broken-link") && len(cfg.scale) > 0:
		return fmt.Errorf("failure %s cannot be combined with -scale", f.name)
	case cfg.nodes+cfg.spare < f.minNodes:
		return fmt.Errorf("failure %s needs %d nodes", f.name, f.minNodes)
	}
	return nil
}

func plantNames() string {
	var names []string
	for _, p := range plantedBugs {
		names = append(names, string(p.bug))
	}
	return strings.Join(slices.Compact(names), ", ")
}

func usage(flags *flag.FlagSet) {
	w := flags.Output()
	fmt.Fprintln(w, "fault runs workloads against a cluster of ssmr-server processes while injecting failures, and checks the results that clients observed.")
	flags.PrintDefaults()
	fmt.Fprintln(w, "\ntraffic:")
	for _, k := range trafficKinds {
		fmt.Fprintf(w, "  %-11s %s\n", k.name, k.help)
	}
	fmt.Fprintln(w, "\nfailures:")
	for _, f := range failures {
		fmt.Fprintf(w, "  %-11s %s\n", f.name, f.help)
	}
	fmt.Fprintln(w, "\nfurther steps for -sequence:")
	for _, f := range slices.Concat(operations, crashes) {
		fmt.Fprintf(w, "  %-26s %s\n", f.name, f.help)
	}
}

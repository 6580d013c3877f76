// This scheduler runs a shell command several times on a Proffer cluster, and then removes its framework.
//
// It follows docs/reference/frameworks/protocol.md, which also says how to build it.
package main

import (
	"flag"
	"log"
	"os"
	"strings"
)

func main() {
	log.SetFlags(0)
	masters := flag.String("master", defaultMasters(), "address of any master, or several separated by commas")
	ca := flag.String("ca", "", "file with the output of 'proffer ca show'; needed if PROFFER_TOKEN is set")
	count := flag.Int("tasks", 1, "number of tasks")
	cpus := flag.Float64("cpus", 0.1, "cpus per task")
	mem := flag.Uint64("mem", 32, "memory per task, in MiB")
	flag.Parse()
	if flag.NArg() != 1 || *count < 1 || !(*cpus >= 0.001) || *mem < 1 {
		log.Print("give one shell command, and amounts above 0")
		flag.Usage()
		os.Exit(2)
	}

	cluster, err := newCluster(strings.Split(*masters, ","), os.Getenv("PROFFER_TOKEN"), *ca)
	if err != nil {
		log.Fatal(err)
	}
	work := newWork(flag.Arg(0), *count, uint64(*cpus*1000+0.5), *mem*1000)
	if err := newScheduler(cluster, work).run(); err != nil {
		log.Fatal(err)
	}
	if work.failed > 0 {
		log.Fatalf("%d of %d tasks failed", work.failed, *count)
	}
}

func defaultMasters() string {
	for _, name := range []string{"PROFFER_MASTER", "PROFFER_TASK_MASTERS"} {
		if masters := os.Getenv(name); masters != "" {
			return masters
		}
	}
	return "127.0.0.1:5050"
}

// A closed loop of clients against one or more servers, for Scripts/bench-raft: each client sends its next request when it has the
// answer to the last one.
//
// usage: raft-load -system redis|etcd -address HOST:PORT[,...] -operation write|read|transfer -clients N -seconds S -keys N -size BYTES
// Prints one JSON object: operations per second, p50 and p99 in milliseconds, and the number of errors.
package main

import (
	"bufio"
	"context"
	"encoding/json"
	"flag"
	"fmt"
	"io"
	"math/rand"
	"net"
	"os"
	"sort"
	"strconv"
	"strings"
	"sync"
	"time"

	"go.etcd.io/etcd/clientv3"
)

// A client of one system. Each method returns when the server has answered.
type client interface {
	write(key, value string) error
	read(key string) error
}

// Our servers: one connection for each client, as Redis clients do.
type redisClient struct {
	connection net.Conn
	answers    *bufio.Reader
}

func (c *redisClient) command(words ...string) error {
	request := fmt.Sprintf("*%d\r\n", len(words))
	for _, word := range words {
		request += fmt.Sprintf("$%d\r\n%s\r\n", len(word), word)
	}
	if _, err := c.connection.Write([]byte(request)); err != nil {
		return err
	}
	line, err := c.answers.ReadString('\n')
	if err != nil {
		return err
	}
	switch line[0] {
	case '-':
		return fmt.Errorf("%s", strings.TrimSpace(line))
	case '$':
		size, err := strconv.Atoi(strings.TrimSpace(line[1:]))
		if err != nil || size < 0 {
			return err
		}
		_, err = io.CopyN(io.Discard, c.answers, int64(size)+2)
		return err
	}
	return nil
}

func (c *redisClient) write(key, value string) error { return c.command("SET", key, value) }
func (c *redisClient) read(key string) error         { return c.command("GET", key) }

// etcd: its own Go client. Reads are linearizable by default, as ours are.
type etcdClient struct{ client *clientv3.Client }

func (c *etcdClient) write(key, value string) error {
	_, err := c.client.Put(context.Background(), key, value)
	return err
}

func (c *etcdClient) read(key string) error {
	_, err := c.client.Get(context.Background(), key)
	return err
}

// Moves one unit between two accounts: one request reads both, and one writes both unless either has changed.
func (c *etcdClient) transfer(from, to string) error {
	for {
		found, err := c.client.Txn(context.Background()).Then(clientv3.OpGet(from), clientv3.OpGet(to)).Commit()
		if err != nil {
			return err
		}
		var unchanged []clientv3.Cmp
		var writes []clientv3.Op
		for index, key := range []string{from, to} {
			balance, revision := 1000000, int64(0)
			if stored := found.Responses[index].GetResponseRange().Kvs; len(stored) > 0 {
				revision = stored[0].ModRevision
				if balance, err = strconv.Atoi(string(stored[0].Value)); err != nil {
					return err
				}
			}
			unchanged = append(unchanged, clientv3.Compare(clientv3.ModRevision(key), "=", revision))
			writes = append(writes, clientv3.OpPut(key, strconv.Itoa(balance+2*index-1)))
		}
		done, err := c.client.Txn(context.Background()).If(unchanged...).Then(writes...).Commit()
		if err != nil || done.Succeeded {
			return err
		}
	}
}

// etcd's clients share connections, which is faster for them than one for each.
const sharedConnections = 16

func connect(system string, addresses []string, count int) ([]client, error) {
	clients := make([]client, count)
	for number := range clients {
		address := addresses[number%len(addresses)]
		switch {
		case system == "redis":
			connection, err := net.Dial("tcp", address)
			if err != nil {
				return nil, err
			}
			clients[number] = &redisClient{connection, bufio.NewReader(connection)}
		case number >= sharedConnections:
			clients[number] = clients[number%sharedConnections]
		default:
			connection, err := clientv3.New(clientv3.Config{Endpoints: []string{address}, DialTimeout: 5 * time.Second})
			if err != nil {
				return nil, err
			}
			clients[number] = &etcdClient{connection}
		}
	}
	return clients, nil
}

type result struct {
	latencies []float64
	errors    int
}

func main() {
	system := flag.String("system", "redis", "redis or etcd")
	address := flag.String("address", "", "the servers, with commas between them")
	operation := flag.String("operation", "write", "write, read, or for etcd transfer")
	count := flag.Int("clients", 64, "number of clients")
	seconds := flag.Float64("seconds", 3, "measured time, after half a second that does not count")
	keys := flag.Int("keys", 10000, "number of different keys")
	size := flag.Int("size", 256, "bytes of each value")
	flag.Parse()

	clients, err := connect(*system, strings.Split(*address, ","), *count)
	if err != nil {
		fmt.Fprintln(os.Stderr, "raft-load:", err)
		os.Exit(1)
	}
	value := strings.Repeat("v", *size)
	from := time.Now().Add(500 * time.Millisecond)
	until := from.Add(time.Duration(*seconds * float64(time.Second)))
	results := make([]result, *count)
	var running sync.WaitGroup
	for number := range clients {
		running.Add(1)
		go func(number int) {
			defer running.Done()
			random := rand.New(rand.NewSource(int64(number)))
			for {
				start := time.Now()
				if start.After(until) {
					return
				}
				index := random.Intn(*keys)
				key := fmt.Sprintf("key:%012d", index)
				var err error
				if *operation == "write" {
					err = clients[number].write(key, value)
				} else if *operation == "transfer" {
					other := (index + 1 + random.Intn(*keys-1)) % *keys
					err = clients[number].(*etcdClient).transfer(key, fmt.Sprintf("key:%012d", other))
				} else {
					err = clients[number].read(key)
				}
				if err != nil {
					results[number].errors++
				} else if end := time.Now(); start.After(from) && end.Before(until) {
					results[number].latencies = append(results[number].latencies, end.Sub(start).Seconds()*1000)
				}
			}
		}(number)
	}
	running.Wait()

	all, errors := []float64{}, 0
	for _, result := range results {
		all = append(all, result.latencies...)
		errors += result.errors
	}
	sort.Float64s(all)
	report := map[string]float64{"per_second": float64(len(all)) / *seconds, "errors": float64(errors)}
	if len(all) > 0 {
		report["p50_ms"], report["p99_ms"] = all[len(all)/2], all[len(all)*99/100]
	}
	json.NewEncoder(os.Stdout).Encode(report)
}

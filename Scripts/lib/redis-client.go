// The part of Scripts/scenarios/real-clients that uses go-redis. The argument is a server's port, or "version".
// `Program` in client_libraries.py describes the input and the output.
package main

import (
	"bufio"
	"context"
	"fmt"
	"os"
	"strings"

	"github.com/redis/go-redis/v9"
)

func call(client *redis.Client, form string, key string, words []string) (replies []*redis.IntCmd) {
	background := context.Background()
	send := func(target redis.Cmdable) {
		for _, word := range words {
			if word == "read" {
				replies = append(replies, target.StrLen(background, key))
			} else {
				replies = append(replies, target.Append(background, key, word+" "))
			}
		}
	}
	if form == "single" {
		send(client)
		return replies
	}
	pipeline := client.Pipeline()
	if form == "transaction" {
		pipeline = client.TxPipeline()
	}
	send(pipeline)
	_, failure := pipeline.Exec(background)
	for _, reply := range replies {
		if reply.Err() != nil {
			return replies
		}
	}
	// Exec has an error that no command has, so it stands for all of them.
	for _, reply := range replies {
		reply.SetErr(failure)
	}
	return replies
}

func main() {
	if os.Args[1] == "version" {
		fmt.Println(redis.Version())
		return
	}
	client := redis.NewClient(&redis.Options{Addr: "127.0.0.1:" + os.Args[1]})
	for lines := bufio.NewScanner(os.Stdin); lines.Scan(); {
		words := strings.Fields(lines.Text())
		outcomes, failure := "", ""
		for _, reply := range call(client, words[0], words[1], words[2:]) {
			if reply.Err() == nil {
				outcomes += "+"
			} else {
				outcomes += "-"
				if failure == "" {
					failure = reply.Err().Error()
				}
			}
		}
		fmt.Println(outcomes, failure)
	}
}

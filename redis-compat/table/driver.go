// go-redis in the table of clients. See ../README.
package main

import (
	"bufio"
	"context"
	"encoding/json"
	"fmt"
	"os"
	"strings"
	"sync"

	"github.com/redis/go-redis/v9"
)

var ctx = context.Background()

func say(words ...any) {
	line, _ := json.Marshal(words)
	fmt.Println(string(line))
}

func connect(mode string, seeds []string) redis.UniversalClient {
	if mode == "sentinel" {
		return redis.NewFailoverClient(&redis.FailoverOptions{
			MasterName: "mymaster", SentinelAddrs: seeds})
	}
	return redis.NewClusterClient(&redis.ClusterOptions{
		Addrs: seeds, ReadOnly: mode == "replicas", RouteByLatency: mode == "zone"})
}

func batch(pipe redis.Pipeliner, key string) (any, error) {
	count, value := pipe.Incr(ctx, key), pipe.Get(ctx, key)
	_, err := pipe.Exec(ctx)
	return []any{count.Val(), value.Val()}, err
}

func scan(client redis.UniversalClient, match string) (keys []string, err error) {
	var lock sync.Mutex
	visit := func(ctx context.Context, node *redis.Client) error {
		lock.Lock()
		defer lock.Unlock()
		cursor := node.Scan(ctx, 0, match, 100).Iterator()
		for cursor.Next(ctx) {
			keys = append(keys, cursor.Val())
		}
		return cursor.Err()
	}
	if cluster, ok := client.(*redis.ClusterClient); ok {
		err = cluster.ForEachMaster(ctx, visit)
	} else {
		err = visit(ctx, client.(*redis.Client))
	}
	return keys, err
}

func listen(listener *redis.PubSub) (any, error) {
	go func() {
		for message := range listener.Channel() {
			say("message", message.Payload)
		}
	}()
	return nil, nil
}

func run(client redis.UniversalClient, verb string, words []string) (any, error) {
	switch verb {
	case "version":
		return redis.Version(), nil
	case "incr":
		return client.Incr(ctx, words[0]).Result()
	case "get":
		return client.Get(ctx, words[0]).Result()
	case "pipeline":
		return batch(client.Pipeline(), words[0])
	case "multi":
		return batch(client.TxPipeline(), words[0])
	case "script":
		return redis.NewScript("return redis.call('GET', KEYS[1])").Run(ctx, client, words).Result()
	case "scan":
		return scan(client, words[0])
	case "subscribe":
		return listen(client.Subscribe(ctx, words[0]))
	case "ssubscribe":
		return listen(client.SSubscribe(ctx, words[0]))
	case "publish":
		return client.Publish(ctx, words[0], words[1]).Result()
	case "spublish":
		return client.SPublish(ctx, words[0], words[1]).Result()
	}
	return nil, fmt.Errorf("unknown verb %q", verb)
}

func main() {
	client := connect(os.Args[1], os.Args[2:])
	for input := bufio.NewScanner(os.Stdin); input.Scan(); {
		go func(words []string) {
			if reply, err := run(client, words[1], words[2:]); err != nil {
				say(words[0], nil, err.Error())
			} else {
				say(words[0], reply)
			}
		}(strings.Fields(input.Text()))
	}
}

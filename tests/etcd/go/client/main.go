// Tests that use etcd's Go client: client survive|limits|fence|compare|health [ARGUMENT...]
package main

import (
	"context"
	"os"
	"time"

	. "quorate.test/etcd/connect"
)

var ctx = context.Background()

func main() {
	time.AfterFunc(15*time.Minute, func() { Expect(false, "the test hangs") })
	tests := map[string]func([]string){
		"survive": survive, "limits": limits, "fence": fence, "compare": compare, "health": health,
	}
	Expect(len(os.Args) > 1 && tests[os.Args[1]] != nil, "name a test")
	tests[os.Args[1]](os.Args[2:])
}

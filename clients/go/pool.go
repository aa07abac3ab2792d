// The connections to a cluster, one for each node in use, and the choice among them.
//
// An address is dialled only when a call needs it. One goroutine then dials it, serves the connection, and
// pauses after its end. Calls read an immutable routing table, so they take no lock here while all is well.

package envelopedb

import (
	"cmp"
	"context"
	"errors"
	"maps"
	"math/rand/v2"
	"net"
	"slices"
	"sort"
	"strconv"
	"sync"
	"sync/atomic"

	"envelopedb.example/envelopedb/internal/pb"
)

type pool struct {
	config     *config
	ctx        context.Context // ends when the pool closes
	stop       context.CancelFunc
	goroutines sync.WaitGroup
	routes     atomic.Pointer[routes]

	mu        sync.Mutex
	cluster   knownCluster
	shardMap  *pb.ShardMap
	endpoints map[string]*endpoint // by address: the seeds and those of the map
	standbys  map[string]*endpoint // likewise; dialled only while no connection is open
	conns     map[uint32]*conn     // by node
	failures  uint64               // counts failed dials
	changed   chan struct{}        // closed and replaced when a waiting call should look again
}

// endpoint is an address. The pool's mutex guards its fields; busy may be read without it.
type endpoint struct {
	address  string
	busy     atomic.Bool // it is being dialled, is connected, or pauses
	node     uint32      // where it last led, or else where the map says it leads; 0 if unknown
	identity uint64      // that the node there must have; 0 for any
	pauses   int         // since its last connection
	failure  *Error      // of the last dial, or nil
	failedAt uint64      // the pool's count at that failure
}

type routes struct {
	shards []route
	open   []*conn
}

type route struct {
	firstSlot uint32
	conn      *conn     // to the leader, or nil
	endpoint  *endpoint // of the leader, or nil
}

func newPool(config *config) *pool {
	p := &pool{config: config, conns: map[uint32]*conn{}, changed: make(chan struct{})}
	p.cluster.seeds = config.addresses
	p.ctx, p.stop = context.WithCancel(context.Background())
	p.publish()
	return p
}

// pick returns the connection for a key, which is nil if the request has none. It prefers any other node to
// the one that has just failed.
func (p *pool) pick(b budget, key []byte, failed *conn) (*conn, *Error) {
	if failed != nil {
		// The nodes in use may all be cut off from the majority.
		p.dialAll()
	}
	r := p.routes.Load()
	usable := func(c *conn) bool { return c != nil && (failed == nil || c.node != failed.node) }
	if key != nil && len(r.shards) > 0 {
		slot := slotOf(key)
		after := sort.Search(len(r.shards), func(i int) bool { return r.shards[i].firstSlot > slot })
		leader := r.shards[max(after-1, 0)]
		if usable(leader.conn) {
			return leader.conn, nil
		}
		if leader.conn == nil && leader.endpoint != nil && !leader.endpoint.busy.Load() {
			p.mu.Lock()
			p.dial(leader.endpoint)
			p.mu.Unlock()
		}
	}
	if len(r.open) == 0 {
		return p.await(b, nil, lastingFailure)
	}
	first := rand.IntN(len(r.open))
	for i := range r.open {
		if c := r.open[(first+i)%len(r.open)]; usable(c) {
			return c, nil
		}
	}
	return r.open[0], nil
}

// dialAll dials every address whose node has no connection.
func (p *pool) dialAll() {
	p.mu.Lock()
	defer p.mu.Unlock()
	for _, e := range p.endpoints {
		if p.conns[e.node] == nil {
			p.dial(e)
		}
	}
}

func anyFailure(*Error) bool         { return true }
func lastingFailure(err *Error) bool { return !err.retryable }

// await returns a connection to a node that is not skipped, and dials all such nodes if there is none.
// It gives up when each address has had a final failure during this call.
func (p *pool) await(b budget, skip []uint32, final func(*Error) bool) (*conn, *Error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	for since := p.failures; ; {
		for node, c := range p.conns {
			if !slices.Contains(skip, node) {
				return c, nil
			}
		}
		var candidates []*endpoint
		var worst *Error
		hopeless := true
		for _, e := range p.endpoints {
			if slices.Contains(skip, e.node) {
				continue
			}
			candidates = append(candidates, e)
			hopeless = hopeless && e.failure != nil && e.failedAt > since && final(e.failure)
			// A wrong password says more than a node that is down.
			if worst == nil || e.failure != nil && !e.failure.retryable {
				worst = e.failure
			}
		}
		if len(candidates) == 0 {
			return nil, newError(ErrConnection, "there is no other node")
		}
		if hopeless {
			return nil, worst
		}
		for _, e := range candidates {
			p.dial(e)
		}
		if len(p.conns) == 0 {
			for _, e := range p.standbys {
				p.dial(e)
			}
		}
		changed := p.changed
		p.mu.Unlock()
		_, err := receive(b, changed)
		p.mu.Lock()
		if err != nil {
			return nil, err.after(worst)
		}
	}
}

// dial starts the endpoint's goroutine, unless it runs. The caller holds mu.
func (p *pool) dial(e *endpoint) {
	if !e.busy.Swap(true) {
		p.spawnLocked(func() { p.run(e) })
	}
}

func (p *pool) run(e *endpoint) {
	c, shardMap, err := dial(p.ctx, p.config, e.address)
	adopted := false
	p.update(func() {
		if err != nil {
			p.followMove(e, err)
		} else if problem := p.admit(e, c, shardMap.GetLineage()); problem != nil {
			err = dialError(e.address, problem)
		}
		if e.failure = err; err != nil {
			p.failures++
			e.failedAt = p.failures
			return
		}
		e.node = c.node
		// Two addresses may lead to the same node.
		if adopted = p.conns[c.node] == nil && p.ctx.Err() == nil; adopted {
			p.conns[c.node], p.shardMap, e.pauses = c, shardMap, 0
		}
	})
	if adopted {
		// A move leaves the connection behind.
		whileInUse := func(change func()) {
			p.update(func() {
				if p.conns[c.node] == c {
					change()
				}
			})
		}
		c.serve(func(pushed *pb.ShardMap) { whileInUse(func() { p.shardMap = pushed }) })
		whileInUse(func() {
			delete(p.conns, c.node)
			p.followMove(e, c.failure)
		})
	} else if c != nil {
		c.socket.Close()
	}
	budget{ctx: p.ctx}.sleep(dialBackoff.pause(e.pauses))
	p.update(func() {
		e.pauses++
		e.busy.Store(false)
	})
}

// admit says why the client must not use a node that has welcomed it. It moves to a successor. The caller holds mu.
func (p *pool) admit(e *endpoint, c *conn, lineage *pb.Lineage) error {
	if p.cluster.isSucceededBy(lineage) {
		p.move([]string{e.address})
		p.endpoints[e.address] = e
		return nil
	}
	if problem := p.cluster.objectionTo(lineage); problem != nil {
		return problem
	}
	if p.endpoints[e.address] != e {
		return errors.New("it is neither a member nor the successor")
	}
	if e.identity != 0 && e.identity != c.identity {
		return errors.New("it leads to another node than the map says")
	}
	return nil
}

// followMove moves if a member's failure names a successor, unless that name still leads to the retired cluster.
// The caller holds mu.
func (p *pool) followMove(e *endpoint, failure *Error) {
	successor := successorIn(failure)
	if successor != nil && p.endpoints[e.address] == e && !slices.Contains(successor, e.address) {
		p.move(successor)
	}
}

// move leaves all nodes. The successor has the lane of each write that it has, so calls are simply repeated there.
func (p *pool) move(seeds []string) {
	for _, c := range p.conns {
		c.fail("the cluster has moved")
	}
	clear(p.conns)
	clear(p.endpoints)
	p.cluster, p.shardMap = knownCluster{seeds: seeds, needsPrimary: true}, nil
}

// update changes the pool's state, and tells the calls.
func (p *pool) update(change func()) {
	p.mu.Lock()
	defer p.mu.Unlock()
	change()
	p.publish()
	close(p.changed)
	p.changed = make(chan struct{})
}

// publish derives the endpoints and routes from the map and the connections. The caller holds mu.
func (p *pool) publish() {
	p.cluster.learn(p.shardMap.GetLineage())
	old := p.endpoints
	p.endpoints = map[string]*endpoint{}
	keep := func(address string) *endpoint {
		if p.endpoints[address] == nil {
			p.endpoints[address] = cmp.Or(old[address], &endpoint{address: address})
		}
		return p.endpoints[address]
	}
	byNode := map[uint32]*endpoint{}
	for _, node := range p.shardMap.GetNodes() {
		e := keep(net.JoinHostPort(node.Host, strconv.Itoa(int(node.Port))))
		e.node, e.identity = cmp.Or(e.node, node.Id), node.Identity
		byNode[node.Id] = e
	}
	// The seeds are trusted, wherever they lead.
	for _, address := range p.cluster.seeds {
		keep(address).identity = 0
	}
	standbys := map[string]*endpoint{}
	for _, address := range p.cluster.standbys {
		standbys[address] = cmp.Or(p.standbys[address], &endpoint{address: address})
	}
	p.standbys = standbys
	r := &routes{open: slices.Collect(maps.Values(p.conns))}
	for _, shard := range p.shardMap.GetShards() {
		r.shards = append(r.shards, route{shard.FirstSlot, p.conns[shard.Leader], byNode[shard.Leader]})
	}
	p.routes.Store(r)
}

// spawn starts a goroutine that close waits for. It returns false if the pool is closed.
func (p *pool) spawn(work func()) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.spawnLocked(work)
}

func (p *pool) spawnLocked(work func()) bool {
	if p.ctx.Err() != nil {
		return false
	}
	p.goroutines.Go(work)
	return true
}

func (p *pool) close() {
	p.mu.Lock()
	p.stop()
	for _, c := range p.conns {
		c.fail("the client was closed")
	}
	p.mu.Unlock()
	p.goroutines.Wait()
}

/**
 * The part of a hunt that is known to find each planted bug. A hunt tries it first, which saves hours. A bug that is not listed,
 * or that its part misses, is hunted in all parts.
 */
export const FINDERS: Readonly<Record<string, string>> = {
  'backup-trial': `
    backup-at-applied-index backup-holds-for-ever backup-holds-no-tables backup-of-a-lagging-node
    backup-piece-unchecked backup-table-unsynced backup-trusts-sizes backup-without-flush
    restore-keeps-members`,
  'catch-up': `
    log-ahead-of-the-snapshot`,
  'collection-shards': `
    round-forgets-its-lanes commit-reported-as-abort parent-serves-reads
    sleeps-on-a-restarted-leader read-across-ignores-locks round-touches-unlocked-keys
    unconfirmed-decision-forgotten repeat-without-its-lane own-lane-shared frozen-coordinator-awaited
    frozen-coordinator-keeps-locks commit-learned-beyond-match
    cut-overtaken replay-skips-fork replay-forks-unflushed oldest-kept-time-pruned`,
  collections: `
    lost-batch-never-recalled adopted-writes-unjournaled message-before-its-writes messages-reversed
    remote-waiter-never-woken`,
  'command-trial': `
    handle-passes-draft handle-of-neighbour digest-depends-on-residency saved-node-changed
    append-forgets-its-expiry counted-only-where-asked counter-forgets-its-expiry damage-is-absence
    expiry-rounded-down failed-command-passed-over feed-passes-over-the-rest getex-only-prolongs guard-ignored
    json-array-closed later-than-never members-outlive-their-key msetnx-looks-at-the-first old-score-stays
    transaction-reads-the-past value-digest-without-tail`,
  'copy-trial': `
    buffered-never-synced copied-table-not-synced copy-forgets-the-log copy-lets-go-of-the-log
    copy-told-before-its-name salvage-loses-value-silently`,
  'core-trial': `
    address-of-another another-terms-answer change-before-the-last-is-committed commit-beyond-match
    configuration-at-commit configuration-lost-with-restart configuration-not-rolled-back
    early-acknowledgement heartbeat-commit-uncapped joint-commit-by-one-half joint-election-by-one-half
    last-voter-forgets-promise leader-never-leaves leads-before-its-vote-is-durable learner-counts
    learners-removed-along lease-from-the-answer lease-reads-overtake lease-survives-transfer lease-too-long
    not-sticky number-given-twice offer-matched-by-index old-heartbeat-promises old-term-commit
    probe-never-repeated promoted-along read-before-own-commit read-requests-restart read-round-reused
    reads-of-a-follower-unasked removed-leader-counts-itself restart-forgets-promise round-outlives-its-quorum
    second-vote small-majority snapshot-keeps-wrong-suffix snapshot-without-configuration stale-log-vote
    superseded-is-refused transfer-never-given-up truncation-without-conflict unchecked-previous-entry
    unconfirmed-read unsynced-acknowledgement unsynced-own-copy`,
  'damage-trial': `
    damaged-copy-counted damaged-identity-forgotten damaged-middle-cut discard-and-lead-on discard-never
    discard-on-one-word durable-survives-truncation entries-over-a-find fence-keeps-the-term fenced-candidate
    fenced-vote forgotten-for-never-had log-payload-unchecked mended-before-durable segment-name-not-synced
    suffix-behind-a-gap-believed`,
  'dial-trial': `
    repeated-in-another-session repeated-under-another-number`,
  'discovery-trial': `
    founded-by-a-majority founded-despite-callers founder-by-address other-nodes-unasked shrunk-node-returns
    unfinished-restore-forgotten`,
  'divergence-trial': `
    odd-one-forgotten odd-state-shown`,
  'driver-shards': `
    lane-dropped-across-shards lanes-lost-in-split scan-past-a-lock session-commits-again`,
  drivers: `
    driver-forgets-lost-attempt driver-frees-lane-early driver-renews-session-in-doubt driver-renumbers-retry
    driver-restarts-scan driver-resumes-feed-at-now expired-session-settles-write lane-answer-ignored
    driver-wait-outside-its-lane`,
  'embedded-trial': `
    buffered-stays-in-the-process expired-counts-for-the-limit seek-leaves-the-range snapshot-expires-by-now`,
  exports: `
    export-drops-its-last-strings export-mixes-databases`,
  'install-trial': `
    applied-while-installing chunk-border-twice feed-passes-over-a-snapshot snapshot-not-synced
    snapshot-replaced-before-its-entry snapshot-replaced-too-early`,
  'log-trial': `
    ahead-of-the-file failed-sync-ignored log-tail-not-cut replaced-from-the-first sync-covers-later-appends
    synced-again-alone tail-trusted-as-read`,
  'lost-disk-trial': `
    apply-before-durable identities-in-memory lost-disk-not-noticed timer-left unsynced-vote
    votes-made-beside-a-log`,
  membership: `
    configuration-not-in-the-store earlier-ids-of-a-new-life leaving-members-unlisted newcomers-unheard
    no-links-to-new-members removal-told-while-joint`,
  'one-node': `
    follower-checkpoint-unsynced standby-shows-its-checkpoint standby-reads-past-its-moment
    standby-shows-half-a-transaction retired-group-commits changes-checkpoint-unconfirmed
    carried-writes-not-repeated expired-field-is-read relay-outside-its-lane proxy-drops-watches
    round-keeps-a-stopped-script answered-prefix-resumed intent-kept-only-by-leader own-write-of-another-entry
    aborted-script-publishes aborted-transaction-publishes acknowledgement-unsaved
    change-of-member-clears-expiry copy-shares-members element-popped-twice entry-delivered-twice
    inner-count-unsaved long-member-stays merged-node-stays moved-collection-lasts newest-waiter-first
    read-past-a-lock repeated-exec-publishes-again rule-unchecked-in-else rule-unchecked-in-script
    scan-shows-both-halves script-scans-hidden-keys separator-too-short unknown-write-unfenced
    waiter-never-woken watch-of-the-first-key decided-twice
    base-anchored-early base-replay-begins-late part-taken-for-a-moment restore-aborts-decided
    restore-keeps-locks needed-log-pruned needed-piece-pruned young-piece-pruned`,
  'paused-leader': `
    another-window-compared old-leader-awaited`,
  proxy: `
    shards-overtake`,
  'reads-trial': `
    heartbeat-for-a-proof minimum-revision-ignored proof-dated-by-its-answer proof-not-applied
    read-before-applied reads-of-a-run-without-those-before`,
  'repair-trial': `
    block-border-skipped bloom-false-negative current-before-manifest
    current-not-synced deepest-level-first file-left-open half-covered-table-deleted hint-too-new
    iterator-old-memtable-first jump-over-later-writes manifest-edit-not-synced memtable-clue-ties mended-away
    mended-range-keeps-the-past mended-run-too-new merge-keeps-old node-cache-keeps-abandoned-write
    old-memtable-first old-table-first overlap-forgotten range-tombstone-dropped-early
    reference-copied-during-repair reference-read-as-value refused-iterator-holds-tables
    snapshot-ignored-by-compaction snapshot-too-new stale-prefix-backwards suspended-entry-is-read
    table-name-not-synced table-not-synced tombstone-dropped-early value-keeps-old-head
    value-table-removed-by-narrow-repair value-table-unsynced versions-torn-apart`,
  'scenes of clients/changing_rights': `
    rule-unchecked-at-exec rule-unchecked-in-multi session-of-another-user`,
  'scenes of clients/limits': `
    committed-bytes-still-count long-values-taken refused-clients-count`,
  'scenes of clients/proxy_pipelines': `
    discard-keeps-watches`,
  'scenes of clients/scripts': `
    lost-script-adopted effects-after-conflict effects-of-failed-script long-script-holds-the-loop
    script-cursor-goes-back unknown-outcome-invites-retry writes-starve-long-script`,
  'scenes of keys/search_instants': `
    search-leaves-its-pin search-mixes-definitions search-pins-any-state`,
  'scenes of keys/json_texts': `
    parsed-document-keeps-spelling`,
  'scenes of operations/cuts': `
    cut-of-an-old-term cut-unconfirmed cut-over-a-split log-continued-unchecked log-continued-by-term`,
  'scenes of operations/login': `
    any-proof-will-do flushall-drops-users users-not-flushed users-trusted-for-ever users-unasked-after-start`,
  'scenes of replication/bulk': `
    page-backwards-repeats`,
  'scenes of replication/failovers': `
    leader-with-a-time-of-its-own`,
  'scenes of replication/long_work': `
    long-entry-in-one-turn long-read-in-one-turn short-answers-cost-nothing`,
  'scenes of replication/pipelines': `
    answers-out-of-order forecast-adopts-nothing leader-leaves-again-and-again pipeline-pays-per-write
    predicted-expiry-uncommitted reading-script-before-commit reading-script-unconfirmed rest-of-a-run-lost
    rider-at-an-old-time rider-misses-own-write rider-of-a-lost-write rider-of-an-unknown-write
    runs-overtake-each-other script-misses-pending-writes`,
  'scenes of replication/retries': `
    proposed-write-waits-on uncertain-pop-repeated wait-begins-anew wait-used-up-by-work
    write-outlives-its-client`,
  'scenes of replication/slow_link': `
    chunks-pile-up heartbeats-behind-bulk long-entries-repeated pings-behind-bulk`,
  'scenes of vectors/vector_upkeep': `
    vector-centre-depends-on-timing vector-search-skips-backlog`,
  search: `
    search-alter-reads-nothing search-answers-amid-backlog search-backlog-lacks-last-key
    search-drop-leaves-records search-finds-keys-of-other-shard search-follows-one-key
    search-graph-keeps-old-vector search-index-survives-flush search-keeps-old-number search-keeps-old-vector
    search-length-only-grows search-stays-skipped changes-keep-a-dropped-index`,
  shards: `
    abandoned-intent-stays border-slot-in-both-halves decision-forgotten-early gone-client-takes-element
    members-left-by-a-split missed-split-stays-missing scan-misses-a-new-shard split-before-fork
    split-under-an-intent stale-map-trusted cut-overtaken-by-one resumed-with-an-old-cut`,
  'steady-time-trial': `
    time-jumps-with-the-clock time-waits-for-the-clock`,
  'store-trial': `
    undo-not-kept undo-of-own-write undo-hidden-while-suspended undo-lost-at-eviction
    resident-shows-suspended-entry resident-kept-while-suspended resident-changes-under-reader
    resident-changes-under-snapshot resident-changes-under-flush resident-evicted-unwritten
    resident-outgrows-its-place resident-survives-delete resident-survives-put resident-survives-rollback
    resident-survives-drop resident-survives-snapshot write-back-ends-early write-back-under-last-index
    handle-of-earlier-epoch handle-shows-suspended-entry handle-write-lost backwards-to-an-older-version
    below-ignores-runs covered-table-ignores-snapshots empty-range-found-late empty-range-hides-past
    empty-range-hides-put expired-ahead-of-tables expired-dropped-uncovered expired-table-alone
    expiry-ignores-snapshots flush-covers-too-much hint-over-a-version iterator-ends-with-block
    lookup-trusts-restarts memtable-cut-keeps-border memtable-used-under-iterator mixed-up-waiters
    obsolete-table-removed-early overlap-moves-down packed-block-too-long range-tombstone-hides-its-entry
    range-tombstone-lost-at-border value-collected-under-snapshot value-tables-joined-under-last-id
    value-versions-all-kept view-kept`,
  'table-repair': `
    failed-entry-skipped mended-as-of-another-entry writes-behind-a-refused-one`,
  talks: `
    arity-always-exact deleted-cursor-returns packed-negative-too-short shrink-ignores-replicas`,
  targets: `
    file-target-confirms-unsynced file-target-keeps-zeros kafka-target-compacts-members kafka-target-counts-batches
    kafka-target-skips-a-large-batch line-lacks-old-expiry redis-target-repeats-a-multi redis-target-shows-halves
    redis-target-watches-no-mark`,
  'time-trial': `
    carried-out-where-answered condition-ignored deleted-only-where-asked drop-forgotten-with-restart
    erase-clears-all-expiries expired-is-there expiry-by-own-clock feed-from-before-the-start
    feed-refused-at-the-oldest feed-without-deletes half-an-entry-digested persisted-anyway
    prune-takes-live-entries repetition-carried-out session-window-one-too-wide sweep-of-the-rewritten
    window-begun-in-its-middle read-ignores-changes read-ignores-deletes read-ignores-expiry`,
  'two-regions': `
    fence-stays-open successor-tells-nobody repair-skips-deleted-keys standby-never-expires
    lag-from-the-end-of-a-cut lockout-ends-with-a-restart standby-keeps-its-first-users`,
  undo: `
    undo-copies-nothing undo-takes-all-candidates undo-takes-one-prefix`,
  vectors: `
    vector-arena-never-released vector-checkpoint-of-old-generation vector-checkpoint-orphaned
    vector-checkpoint-unchecked vector-checkpoint-unsynced vector-checkpoint-while-building
    vector-failed-index-stays-down vector-failed-survey-not-repeated vector-flushed-key-found
    vector-graph-depends-on-threads vector-graph-depends-on-timing vector-index-behind-snapshot
    vector-overwritten-set-stays vector-range-not-erased vector-removed-element-found vector-search-keeps-pin
    vector-search-repeats-element vector-search-wrong-direction`,
  'vote-trial': `
    directory-name-not-synced failed-vote-sync-ignored named-before-durable one-vote-copy-enough
    vote-never-synced votes-written-together`,
  general: `
    compaction-beyond-tables damage-stops-a-node elections-outrun-slow-disks heartbeats-too-often
    hung-leader-stays new-files-not-metered other-disks-taken-for-fast sick-node-campaigns
    suspended-entry-is-digested`,
};

/** A hunt of some minutes does not find these, so `npm run test:long` does not hunt them. Tests in `test/server` catch those of a stop. */
export const NOT_FOUND: readonly string[] = [
  'carried-writes-not-answered',
  'goodbye-counts-too-few',
  'goodbye-for-earlier-connections',
  'goodbye-unheard',
  'lost-script-adopted',
  'pop-from-two-shards',
  'returned-forgotten-at-stop',
];

export function finderOf(bug: string): string | undefined {
  return Object.keys(FINDERS).find((part) => FINDERS[part].split(/\s+/).includes(bug));
}

/*
 * finding_codes.h - every finding's code, its name in JSON, and its kind.
 *
 * Scripts and other releases read the names, so a name never changes. The kind
 * decides where the status shows a finding, and whether it affects the verdict.
 * Notes have an array of their own.
 */
#ifndef CLUSTER_DIAGNOSIS_FINDING_CODES_H
#define CLUSTER_DIAGNOSIS_FINDING_CODES_H

/* clang-format off */
#define FINDING_CODES(X)                                                       \
    /* Of a finding that another release sent */                               \
    X(UNKNOWN, "unknown", "")                                                  \
    /* Commands fail */                                                        \
    X(COMMANDS_FAIL, "commands-fail", "failing")                               \
    X(SEARCH_FAILS, "search-fails", "failing")                                 \
    X(FLUSH_FAILS, "flush-fails", "failing")                                   \
    X(RULES_FAIL, "rules-fail", "failing")                                     \
    X(VALUES_MISSING, "values-missing", "failing")                             \
    X(IN_MINORITY, "in-minority", "failing")                                   \
    X(TRANSACTIONS_STUCK, "transactions-stuck", "failing")                     \
    /* They do not, despite an outage */                                       \
    X(NOTHING_FAILS, "nothing-fails", "working")                               \
    X(NOTHING_ELSE_FAILS, "nothing-else-fails", "working")                     \
    X(PLAIN_WRITES_WORK, "plain-writes-work", "working")                       \
    /* How to end the outage */                                                \
    X(AWAIT_LOADING, "await-loading", "fix")                                   \
    X(AWAIT_REBUILD, "await-rebuild", "fix")                                   \
    X(RESTORE_MAJORITY, "restore-majority", "fix")                             \
    X(AWAIT_RECOVERY, "await-recovery", "fix")                                 \
    X(RESTORE_NETWORK, "restore-network", "fix")                               \
    X(RESTART_NODES, "restart-nodes", "fix")                                   \
    X(ASK_LOADED_NODE, "ask-loaded-node", "fix")                               \
    X(CORRECT_CERTIFICATES, "correct-certificates", "fix")                     \
    /* The reporting node refuses writes */                                    \
    X(MEMORY_FULL, "memory-full", "full")                                      \
    X(TIER_FULL, "tier-full", "full")                                          \
    X(LOG_UNWRITABLE, "log-unwritable", "full")                                \
    X(COPY_UNWRITABLE, "copy-unwritable", "full")                              \
    /* A node is slow */                                                       \
    X(NODE_SICK, "node-sick", "sick")                                          \
    X(NODE_LAGS, "node-lags", "sick")                                          \
    /* Its clock is wrong */                                                   \
    X(CLOCK_SKEW, "clock-skew", "clock")                                       \
    /* The ring works, but is badly laid out or configured */                  \
    X(QUORUMS_DISJOINT, "quorums-disjoint", "warning")                         \
    X(LOCKS_UNSAFE, "locks-unsafe", "warning")                                 \
    X(RACKS_UNEVEN, "racks-uneven", "warning")                                 \
    X(NODE_VITAL, "node-vital", "warning")                                     \
    X(RACK_VITAL, "rack-vital", "warning")                                     \
    X(OWNER_SMALL, "owner-small", "warning")                                   \
    X(MEMBER_TABLE_FILLING, "member-table-filling", "warning")                 \
    X(EVICTION_PREFIX, "eviction-prefix", "warning")                           \
    X(EVICTION_RULES_DIFFER, "eviction-rules-differ", "warning")               \
    X(SETTINGS_DIFFER, "settings-differ", "warning")                           \
    X(RING_FILES_DIFFER, "ring-files-differ", "warning")                       \
    /* The reporting node's clients fail, or see another ring's data */        \
    X(KEYS_PREVENT_JOIN, "keys-prevent-join", "unusable")                      \
    X(SEED_IN_OTHER_RING, "seed-in-other-ring", "unusable")                    \
    X(ONLY_PORT_EXPIRED, "only-port-expired", "unusable")                      \
    /* Clients that verify its certificate fail */                             \
    X(CERTIFICATE_EXPIRED, "certificate-expired", "certificate")               \
    X(CERTIFICATE_LACKS_HOST, "certificate-lacks-host", "certificate")         \
    /* Why it cannot connect, or another mistake */                            \
    X(CANNOT_CONNECT, "cannot-connect", "setup")                               \
    X(PEER_NOT_LISTENING, "peer-not-listening", "setup")                       \
    X(PEER_CERTIFICATE, "peer-certificate", "setup")                           \
    X(PEER_ADDRESS_WRONG, "peer-address-wrong", "setup")                       \
    X(BUS_ON_LOOPBACK, "bus-on-loopback", "setup")                             \
    X(BUS_NOT_CALLED, "bus-not-called", "setup")                               \
    X(NO_RING_YET, "no-ring-yet", "setup")                                     \
    X(LEVEL_TOO_LOW, "level-too-low", "setup")                                 \
    X(OTHER_RING_CALLS, "other-ring-calls", "setup")                           \
    X(ADDRESS_SHARED, "address-shared", "setup")                               \
    X(SEEDS_OUTDATED, "seeds-outdated", "setup")                               \
    X(CERTIFICATE_EXPIRING, "certificate-expiring", "setup")                   \
    X(CERTIFICATE_OMITS_NAME, "certificate-omits-name", "setup")               \
    X(CERTIFICATE_NOT_LOADED, "certificate-not-loaded", "setup")               \
    X(OLD_SECRET_ACCEPTED, "old-secret-accepted", "setup")                     \
    X(QUORUM_EXCEEDS_COPIES, "quorum-exceeds-copies", "setup")                 \
    X(SLOPPY_QUORUM_UNUSED, "sloppy-quorum-unused", "setup")                   \
    X(HOME_VOTES_UNUSED, "home-votes-unused", "setup")                         \
    X(RECOVERY_UNUSED, "recovery-unused", "setup")                             \
    X(LIMITS_CONTRADICT, "limits-contradict", "setup")                         \
    X(TIER_TOO_SMALL, "tier-too-small", "setup")                               \
    X(DISK_SPACE_LOW, "disk-space-low", "setup")                               \
    X(USERS_DIFFER, "users-differ", "setup")                                   \
    X(USERS_KEPT, "users-kept", "setup")                                       \
    X(DATACENTER_CHANGED, "datacenter-changed", "setup")                       \
    X(RACK_SHARES_COPIES, "rack-shares-copies", "setup")                       \
    X(LOGS_OUTDATED, "logs-outdated", "setup")                                 \
    X(CANNOT_SAVE, "cannot-save", "setup")                                     \
    X(PREFIX_PREVENTS_LOG, "prefix-prevents-log", "setup")                     \
    X(DISK_TOO_SLOW, "disk-too-slow", "setup")                                 \
    X(FILE_OVERRIDDEN, "file-overridden", "setup")                             \
    X(RELOAD_FAILED, "reload-failed", "setup")                                 \
    X(RING_FILE_OUTDATED, "ring-file-outdated", "setup")                       \
    X(LINE_REFUSED, "line-refused", "setup")                                   \
    X(LINE_HELD, "line-held", "setup")                                         \
    X(RESTART_NEEDED, "restart-needed", "setup")                               \
    /* A fact that may be intended */                                          \
    X(BUS_UNENCRYPTED, "bus-unencrypted", "note")                              \
    X(MEMORY_ONLY, "memory-only", "note")                                      \
    X(COMMANDS_REFUSED, "commands-refused", "note")                            \
    X(RACK_CHANGED, "rack-changed", "note")                                    \
    X(EVICTION_RULE_OVERRIDDEN, "eviction-rule-overridden", "note")            \
    X(REPLICAS_UNAPPLIED, "replicas-unapplied", "note")                        \
    X(WEIGHT_UNAPPLIED, "weight-unapplied", "note")                            \
    X(WEIGHT_UNEVEN, "weight-uneven", "note")                                  \
    X(VNODES_UNAPPLIED, "vnodes-unapplied", "note")                            \
    X(ROLE_UNAPPLIED, "role-unapplied", "note")                                \
    X(FILES_LACK_VALUES, "files-lack-values", "note")                          \
    X(ARGUMENTS_OVERRIDE, "arguments-override", "note")                        \
    X(VALUE_CHANGED, "value-changed", "note")
/* clang-format on */

enum finding_code {
#define FINDING_ID(id, name, kind) FINDING_##id,
    FINDING_CODES(FINDING_ID)
#undef FINDING_ID
};

#endif

#include "cluster/diagnosis/matcher.h"

#include "base/ascii.h"

/* The first row that fits applies. */
static const struct {
    const char *kind, *start, *part;
    enum finding_code code;
} patterns[] = {
    {"failing", "", "FLUSHDB and FLUSHALL fail", FINDING_FLUSH_FAILS},
    {"failing", "", "stricter prefix rule", FINDING_RULES_FAIL},
    {"failing", "", "", FINDING_COMMANDS_FAIL},
    {"working", "No command", "", FINDING_NOTHING_FAILS},
    {"working", "No other command", "", FINDING_NOTHING_ELSE_FAILS},
    {"working", "Plain writes", "", FINDING_PLAIN_WRITES_WORK},
    {"full", "Writes", "has reached maxmemory", FINDING_MEMORY_FULL},
    {"full", "Writes", "has reached disk-max-bytes", FINDING_TIER_FULL},
    {"full", "Writes", "", FINDING_LOG_UNWRITABLE},
    {"full", "", "", FINDING_COPY_UNWRITABLE},
    {"setup", "Cannot connect to ", "refused. Start that node",
     FINDING_PEER_NOT_LISTENING},
    {"setup", "Cannot connect to ", "", FINDING_CANNOT_CONNECT},
    {"fix", "Wait for ", "", FINDING_AWAIT_LOADING},
    {"fix", "The ring is rebuilding", "", FINDING_AWAIT_REBUILD},
    {"fix", "The ring has no majority", "", FINDING_RESTORE_MAJORITY},
    {"fix", "Restore the network", "", FINDING_RESTORE_NETWORK},
    {"fix", "", "", FINDING_RESTART_NODES},
    {"sick", "", "more than a second behind", FINDING_NODE_LAGS},
    {"sick", "", "", FINDING_NODE_SICK},
    {"clock", "", "", FINDING_CLOCK_SKEW},
    {"warning", "With ", "", FINDING_QUORUMS_DISJOINT},
    {"warning", "In this ring", "", FINDING_LOCKS_UNSAFE},
    {"warning", "The racks", "", FINDING_RACKS_UNEVEN},
    {"warning", "Losing one node", "", FINDING_NODE_VITAL},
    {"warning", "Losing rack", "", FINDING_RACK_VITAL},
    {"warning", "The smallest", "", FINDING_OWNER_SMALL},
    {"warning", "The eviction rule", "", FINDING_EVICTION_PREFIX},
    {"warning", "The nodes' conf", "", FINDING_EVICTION_RULES_DIFFER},
    {"unusable", "This node", "", FINDING_KEYS_PREVENT_JOIN},
    {"unusable", "The seed", "", FINDING_SEED_IN_OTHER_RING},
    {"unusable", "A TLS", "", FINDING_ONLY_PORT_EXPIRED},
    {"certificate", "A TLS", "", FINDING_CERTIFICATE_EXPIRED},
    {"certificate", "The TLS", "", FINDING_CERTIFICATE_LACKS_HOST},
    {"setup", "Connections to ", "", FINDING_PEER_ADDRESS_WRONG},
    {"setup", "The bus listens", "", FINDING_BUS_ON_LOOPBACK},
    {"setup", "This node reaches", "", FINDING_BUS_NOT_CALLED},
    {"setup", "There is no ring yet", "", FINDING_NO_RING_YET},
    {"setup", "A node of another ring", "", FINDING_OTHER_RING_CALLS},
    {"setup", "Several nodes announce", "", FINDING_ADDRESS_SHARED},
    {"setup", "A TLS certificate", "", FINDING_CERTIFICATE_EXPIRING},
    {"setup", "The certificate omits", "", FINDING_CERTIFICATE_OMITS_NAME},
    {"setup", "The TLS certificates", "", FINDING_CERTIFICATE_NOT_LOADED},
    {"setup", "The ring secret", "", FINDING_OLD_SECRET_ACCEPTED},
    {"setup", "With quorum-mode", "", FINDING_SLOPPY_QUORUM_UNUSED},
    {"setup", "only-home-votes has no", "", FINDING_HOME_VOTES_UNUSED},
    {"setup", "disk-max-bytes ", "", FINDING_TIER_TOO_SMALL},
    {"setup", "These users", "", FINDING_USERS_DIFFER},
    {"setup", "The files had users", "", FINDING_USERS_KEPT},
    {"setup", "The datacenter", "", FINDING_DATACENTER_CHANGED},
    {"setup", "The rack", "", FINDING_RACK_SHARES_COPIES},
    {"setup", "The ring came back", "", FINDING_LOGS_OUTDATED},
    {"setup", "Redis's default", "", FINDING_DEFAULT_SAVE_ENDED},
    {"setup", "The ring-wide ", "", FINDING_FILE_OVERRIDDEN},
    {"setup", "Ring-wide values", "", FINDING_FILE_OVERRIDDEN},
    {"setup", "The last reload", "", FINDING_RELOAD_FAILED},
    {"setup", "The reload could not", "", FINDING_LINE_REFUSED},
    {"setup", "These edits", "", FINDING_RESTART_NEEDED},
    {"setup", "", "is in ring-seeds", FINDING_SEEDS_OUTDATED},
    {"setup", "", "exceeds the number of copies",
     FINDING_QUORUM_EXCEEDS_COPIES},
    {"setup", "", " should not exceed ", FINDING_LIMITS_CONTRADICT},
    {"setup", "The disk", "", FINDING_DISK_SPACE_LOW},
    {"setup", "Other files", "", FINDING_DISK_SPACE_LOW},
    {"setup", "The data is near", "", FINDING_DISK_SPACE_LOW},
    {"setup", "The configured ", "held back", FINDING_LINE_HELD},
    {"note", "Clients use TLS", "", FINDING_BUS_UNENCRYPTED},
    {"note", "The keys are only", "", FINDING_MEMORY_ONLY},
    {"note", "The rack", "", FINDING_RACK_CHANGED},
    {"note", "KULA.", "", FINDING_EVICTION_RULE_OVERRIDDEN},
    {"note", "The ring does not have", "", FINDING_REPLICAS_UNAPPLIED},
    {"note", "Node ", "ring-weight", FINDING_WEIGHT_UNAPPLIED},
    {"note", "Node ", "ring-role", FINDING_ROLE_UNAPPLIED},
    {"note", "The configuration files", "", FINDING_FILES_LACK_VALUES},
    {"note", "The command line", "", FINDING_ARGUMENTS_OVERRIDE},
    {"note", "The running value", "", FINDING_VALUE_CHANGED},
    {"note", "", "vnodes", FINDING_VNODES_UNAPPLIED},
};

static enum finding_code
find_code(const char *kind, const char *text)
{
    for (size_t i = 0; i < ARRAY_LEN(patterns); i++) {
        if (strcmp(kind, patterns[i].kind) == 0 &&
            ascii_starts_with(bytes_str(text), patterns[i].start) &&
            strstr(text, patterns[i].part) != NULL)
            return patterns[i].code;
    }
    return FINDING_UNKNOWN;
}

static struct bytes
cut_at(struct bytes text, const char *end)
{
    const char *at = memmem(text.data, text.size, end, strlen(end));

    return at != NULL ? bytes_of(text.data, (size_t)(at - text.data)) : text;
}

static struct bytes
first_clause(struct bytes text)
{
    if (text.size > 0) text.size--; /* the full stop */
    return cut_at(cut_at(cut_at(text, ". "), ", but "), ", because ");
}

/* "Cannot connect to WHOM at ADDRESS: CAUSE (DETAIL). REMEDY" */
static void
match_dial(const char *text, struct reported *reported)
{
    static const char tls[] = ": TLS fails (";
    const char *at = strstr(text, " at ");
    struct bytes detail;

    if (at == NULL) return;
    reported->address = cut_at(bytes_str(at + strlen(" at ")), ": ");
    detail =
        cut_at(bytes_str(reported->address.data + reported->address.size), ")");
    if (ascii_starts_with(detail, tls) &&
        cut_at(detail, "certificate").size < detail.size)
        reported->code = FINDING_PEER_CERTIFICATE;
}

struct reported
matcher_finding(const char *kind, const char *text, int64_t slots)
{
    struct reported reported = {.code = find_code(kind, text),
                                .summary = first_clause(bytes_str(text))};

    /* The other "failing" findings are about an outage, and count slots. */
    if (strcmp(kind, "failing") == 0 && slots == 0)
        reported.code = FINDING_TRANSACTIONS_STUCK;
    if (reported.code == FINDING_TRANSACTIONS_STUCK ||
        strcmp(kind, "unusable") == 0)
        reported.summary = cut_at(bytes_str(text), ". ");
    if (reported.code == FINDING_CANNOT_CONNECT ||
        reported.code == FINDING_PEER_NOT_LISTENING)
        match_dial(text, &reported);
    return reported;
}

enum refusal
matcher_refusal(const char *why)
{
    if (why[0] == '\0') return REFUSAL_NONE;
    if (strcmp(why, "maxmemory") == 0) return REFUSAL_MEMORY;
    if (strcmp(why, "disk-max-bytes") == 0) return REFUSAL_TIER;
    return strstr(why, "another owner") != NULL ? REFUSAL_OWNER : REFUSAL_DISK;
}

bool
matcher_blames_certificate(const char *error)
{
    return strstr(error, "certificate") != NULL;
}

bool
matcher_is_expiry(const char *error)
{
    return error != NULL && strstr(error, "certificate has expired") != NULL;
}

bool
matcher_is_wrong_host(const char *error)
{
    return strstr(error, "hostname mismatch") != NULL;
}

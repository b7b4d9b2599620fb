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

#include "cluster/diagnosis/problem.h"

/* How a text names its node: as verdict_label() or verdict_place() does. */
enum naming { RING, LABEL, PLACE };

/* In a text, $# is the count, $0 and $1 are the figures, and $a and $b are the
 * words. */
static const struct {
    const char *name;
    enum naming naming;
    const char *verb[2]; /* singular and plural */
    const char *text;
} rows[] = {
    [PROBLEM_LOADING] = {"loading",
                         PLACE,
                         {" is loading its", " are loading their"},
                         " data: $0%"},
    [PROBLEM_CERTIFICATE_LACKS_HOST] =
        {"certificate-lacks-host",
         PLACE,
         {" runs, but its", " run, but their"},
         " TLS certificate does not cover that host. Reissue it with the host, "
         "and send the server SIGHUP"},
    [PROBLEM_CERTIFICATE_EXPIRED] = {"certificate-expired",
                                     PLACE,
                                     {" runs, but its", " run, but their"},
                                     " TLS certificate has expired. Replace "
                                     "the files, and send the server SIGHUP"},
    [PROBLEM_NOT_UP] = {"not-up", PLACE, {" is", " are"}, " $a"},
    [PROBLEM_NO_ANSWER] = {"no-answer", LABEL, {"", ""}, ": $a"},
    [PROBLEM_OTHER_NODE_ANSWERS] = {"other-node-answers",
                                    LABEL,
                                    {"", ""},
                                    ": $a"},
    [PROBLEM_TWIN] = {"twin",
                      LABEL,
                      {"", ""},
                      ": another node has its id (a copied data directory?); "
                      "this one refuses requests"},
    [PROBLEM_NOT_IN_RING] = {"not-in-ring",
                             LABEL,
                             {" is", " are"},
                             " loading: it is not yet in a ring"},
    [PROBLEM_CUT_OFF] = {"cut-off",
                         LABEL,
                         {" has", " have"},
                         " not reached any other node since it started"},
    [PROBLEM_MOVING_RESTORED_KEYS] = {"moving-restored-keys",
                                      LABEL,
                                      {" is", " are"},
                                      " moving restored keys to their slots; a "
                                      "write to one of them would replace it"},
    [PROBLEM_UNUSABLE] = {"unusable", LABEL, {"", ""}, ": $a"},
    [PROBLEM_TRANSACTIONS_STUCK] = {"transactions-stuck",
                                    LABEL,
                                    {"", ""},
                                    ": $a"},
    [PROBLEM_LIMIT_REACHED] = {"limit-reached",
                               PLACE,
                               {" refuses", " refuse"},
                               " writes: $a is reached"},
    [PROBLEM_REFUSES_WRITES] = {"refuses-writes",
                                PLACE,
                                {" refuses", " refuse"},
                                " writes: $a"},
    [PROBLEM_UNSETTLED] = {"unsettled",
                           PLACE,
                           {"", ""},
                           ": $# slots not settled"},
    [PROBLEM_DIRTY_SLOTS] = {"dirty-slots",
                             PLACE,
                             {"", ""},
                             ": $# dirty slots"},
    [PROBLEM_HINTS] = {"hints",
                       PLACE,
                       {"", ""},
                       ": $# hints waiting for delivery"},
    [PROBLEM_MAY_LACK_WRITES] =
        {"may-lack-writes",
         LABEL,
         {"", ""},
         " may lack writes: safe conditional writes to $0 slots can be refused "
         "until $a returns, or is stopped and then removed with `kula-ctl "
         "remove$b --force`"},
    [PROBLEM_POLICY_DIFFERS] =
        {"policy-differs",
         LABEL,
         {" has", " have"},
         " another maxmemory-policy: $a; give all nodes the same one and "
         "reload them, or use 'kula-ctl config set'"},
    [PROBLEM_EVICTION_RULES_DIFFER] =
        {"eviction-rules-differ",
         LABEL,
         {" has", " have"},
         " other eviction rules; compare KULA.PREFIX LIST and KULA.DATABASE "
         "LIST"},
    [PROBLEM_HOME_DIFFERS] = {"home-differs",
                              LABEL,
                              {" has", " have"},
                              " another scope or home-datacenter"},
    [PROBLEM_OUTSIDE_REPLICAS] =
        {"outside-replicas",
         PLACE,
         {" gets", " get"},
         " no slots: replicas does not name its data centre '$a'"},
    [PROBLEM_VIEW_DIFFERS] = {"view-differs",
                              LABEL,
                              {" sees", " see"},
                              " $a as $b"},
    [PROBLEM_CANNOT_REACH] = {"cannot-reach",
                              LABEL,
                              {"", ""},
                              " can't reach $a (bus address $b port $0)"},
    [PROBLEM_MAP_DIFFERS] = {"map-differs",
                             LABEL,
                             {" has", " have"},
                             " a different ring map"},
    [PROBLEM_NODE_COUNT] = {"node-count",
                            RING,
                            {"", ""},
                            "there are $0 nodes, not $1"},
    [PROBLEM_SLOTS_MOVING] = {"slots-moving",
                              RING,
                              {"", ""},
                              "$0 slots are moving; see 'kula-ctl jobs'"},
    [PROBLEM_CHANGE_RUNNING] = {"change-running",
                                RING,
                                {"", ""},
                                "a change is in progress; see 'kula-ctl jobs'"},
    [PROBLEM_HOME_EMPTY] = {"home-empty",
                            RING,
                            {"", ""},
                            "no node is in the home data centre $a"},
    [PROBLEM_FEW_COPIES] = {"few-copies",
                            RING,
                            {"", ""},
                            "some slots have $0 $a, not $1"},
    [PROBLEM_NO_MAJORITY] =
        {"no-majority",
         RING,
         {"", ""},
         "no majority ($0 of $1 members up), so no node can join or leave; see "
         "\"Recover from a lost majority\" in runbook.md"},
};

const char *
problem_name(enum problem_code code)
{
    return rows[code].name;
}

bool
problem_shows_address(enum problem_code code)
{
    return rows[code].naming == PLACE;
}

bool
problem_is_like(const struct problem *one, const struct problem *other)
{
    return one->node != NULL && one->code == other->code &&
           one->figures[0] == other->figures[0] &&
           one->figures[1] == other->figures[1] &&
           bytes_equal(one->words[0], other->words[0]) &&
           bytes_equal(one->words[1], other->words[1]);
}

void
problem_put_predicate(const struct problem *problem,
                      enum problem_subject subject, struct buf *out)
{
    buf_must_printf(out, "%s",
                    rows[problem->code].verb[subject != PROBLEM_OF_ONE]);
    for (const char *at = rows[problem->code].text; *at != '\0'; at++) {
        if (*at != '$') {
            buf_must_add(out, at, 1);
            continue;
        }
        at++;
        if (*at == '#') {
            buf_must_printf(out, "%s%lld",
                            subject == PROBLEM_OF_UNEQUAL ? "up to " : "",
                            (long long)problem->count);
        } else if (*at == '0' || *at == '1') {
            buf_must_printf(out, "%lld",
                            (long long)problem->figures[*at == '1']);
        } else {
            struct bytes word = problem->words[*at == 'b'];

            buf_must_add(out, word.data, word.size);
        }
    }
}

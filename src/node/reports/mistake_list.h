/*
 * mistake_list.h - what the checks behind mistakes.h share.
 *
 * The codes are in diagnosis/finding_codes.h. A text must not contain a figure
 * that keeps changing, because each new text is logged.
 */
#ifndef NODE_REPORTS_MISTAKE_LIST_H
#define NODE_REPORTS_MISTAKE_LIST_H

#include "base/lock.h"
#include "cluster/diagnosis/finding.h"
#include "node/links/bus.h"
#include "node/reports/mistakes.h"
#include "node/services/service/api.h"

enum {
    MISTAKES_MAX = 32,
    MISTAKE_DIALS_MAX = 8, /* of those, about addresses that fail */
    MISTAKE_COMMAND_BYTES = 256,
};

struct mistake_label {
    char text[BUS_ADDRESS_MAX];
};

/* A copy of a struct finding that concerns at most one peer. */
struct mistake {
    enum finding_code code;
    uint32_t peer; /* or RING_NOBODY */
    struct mistake_label address;
    size_t summary_size;
    char text[FINDING_TEXT_BYTES], command[MISTAKE_COMMAND_BYTES];
};

struct mistake_list {
    uint32_t count;
    struct mistake
        items[MISTAKES_MAX + 1]; /* the last takes those that do not fit */
};

struct mistakes {
    struct lock lock;
    struct mistake_list published; /* under the lock */
    /* The rest belongs to worker 0. */
    struct mistakes_host host;
    struct worker *worker;
    struct mistake_list found;
    int64_t started_ms, looked_ms;
    int64_t uncalled_ms; /* since when others should have connected; 0: not */
    int64_t refused_ms;  /* the last refusal of writes; 0: it has ended */
    uint64_t refusals_ended;
    int64_t near_end_s; /* see mistakes_note_near_expiry() */
    uint32_t dial_count;
    char dialled[MISTAKE_DIALS_MAX][BUS_ADDRESS_MAX];
    struct {
        uint64_t hash;
        int64_t seen_ms;
    } logged[4 * MISTAKES_MAX];
};

struct mistake *mistake_add(struct mistakes *all, enum finding_code code,
                            const char *format, ...) PRINTF_LIKE(3, 4);
/* The text so far becomes the summary, which the verdict quotes. */
void mistake_add_remedy(struct mistake *item, const char *remedy);
struct mistake_label mistake_address(const char *host, uint16_t port);
bool mistake_has_ring_file(const struct mistakes *all);

/* ---- the checks, each in the file that its name starts with ---- */

/* These two need the ring lock. */
void link_mistakes_check(struct mistakes *all);
/* Sets `host` to where the ring sends this node's clients, if it has peers. */
void endpoint_mistakes_check_shared(struct mistakes *all,
                                    char host[MEMBER_ADDRESS_MAX + 1]);
/* `host` is "" if the clients choose the address. */
void endpoint_mistakes_check_certificate(struct mistakes *all,
                                         const char *host);
void setting_mistakes_check_quorums(struct mistakes *all,
                                    const struct settings *settings,
                                    const struct ring_replicas *replicas);
void setting_mistakes_check_limits(struct mistakes *all,
                                   const struct settings *settings);
void setting_mistakes_check_users(struct mistakes *all);

#endif

#include "ctl/migrate/sentinels.h"

#include "base/memory.h"
#include "base/number.h"
#include "ctl/value.h"
#include "ctl/wait.h"

#include <stdio.h>

enum {
    POLL_MS = 250,
    TIMEOUT_MS = 2000, /* for a Sentinel that may be dead */
    REST_MS = 2000,    /* after a failed poll, so that the stream gets time */
};

/* What one Sentinel says about the master. */
struct view {
    struct sentinels_address master;
    int64_t epoch;
    bool is_down, is_failing_over;
};

bool
sentinels_match_info(const redisReply *info)
{
    return bytes_is_nocase(value_info(info, "redis_mode"), "sentinel") ||
           bytes_is_nocase(value_info(info, "server_mode"), "sentinel");
}

static bool
read_address(const redisReply *host, const redisReply *port,
             struct sentinels_address *out)
{
    struct bytes name = value_bytes(host);
    int64_t number;

    if (name.size == 0 || name.size >= sizeof(out->host) ||
        !number_parse_int(value_bytes(port), &number) || number < 1 ||
        number > UINT16_MAX)
        return false;
    (void)snprintf(out->host, sizeof(out->host), "%s", name.data);
    out->port = (uint16_t)number;
    return true;
}

static bool
is_same_address(const struct sentinels_address *a,
                const struct sentinels_address *b)
{
    return a->port == b->port && strcmp(a->host, b->host) == 0;
}

/* ---- one Sentinel ---- */

static bool
dial(const struct sentinels *sentinels, uint32_t index, struct peer *peer)
{
    const struct sentinels_address *address = &sentinels->known[index];

    return peer_open(peer, &sentinels->login, address->host, address->port,
                     TIMEOUT_MS);
}

static redisReply *
ask(const struct sentinels *sentinels, struct peer *peer, const char *question)
{
    return peer_call(peer, 3,
                     (const char *[]){"SENTINEL", question, sentinels->name});
}

/* Until a failover ends, its leader gives the new epoch with the old address
 * in SENTINEL MASTER. So the address comes from a second, later command. */
static bool
read_view(const struct sentinels *sentinels, struct peer *peer,
          struct view *view)
{
    redisReply *master = ask(sentinels, peer, "MASTER");
    redisReply *address = ask(sentinels, peer, "GET-MASTER-ADDR-BY-NAME");
    const char *flags = value_text(master, "flags");
    struct sentinels_address flagged;
    bool is_ok =
        number_parse_int(bytes_str(value_text(master, "config-epoch")),
                         &view->epoch) &&
        read_address(value_at(address, 0), value_at(address, 1), &view->master);

    /* After the promotion, the leader's flags are those of the old master. It
     * can wait for other replicas for minutes, but the outcome is settled. */
    if (is_ok &&
        read_address(value_find(master, "ip"), value_find(master, "port"),
                     &flagged) &&
        !is_same_address(&flagged, &view->master))
        flags = "";
    view->is_down = strstr(flags, "o_down") != NULL;
    view->is_failing_over = strstr(flags, "failover_in_progress") != NULL;
    freeReplyObject(master);
    freeReplyObject(address);
    return is_ok;
}

static void
adopt(struct sentinels *sentinels, const struct view *view)
{
    if (view->epoch <= sentinels->epoch) return;
    sentinels->epoch = view->epoch;
    sentinels->master = view->master;
}

/* The list is replaced, since Sentinels in containers get new addresses. */
static void
learn_others(struct sentinels *sentinels)
{
    redisReply *others = ask(sentinels, &sentinels->peer, "SENTINELS");

    if (others == NULL) return;
    sentinels->known[0] = sentinels->known[sentinels->polled];
    sentinels->polled = 0;
    sentinels->count = 1;
    for (size_t i = 0;
         i < value_count(others) && sentinels->count < SENTINELS_MAX; i++) {
        const redisReply *other = value_at(others, i);

        sentinels->count +=
            read_address(value_find(other, "ip"), value_find(other, "port"),
                         &sentinels->known[sentinels->count]);
    }
    freeReplyObject(others);
}

void
sentinels_poll(struct sentinels *sentinels)
{
    struct peer *peer = &sentinels->peer;
    struct view view;

    if (wait_now_ms() < sentinels->poll_ms) return;
    if ((peer->context != NULL || dial(sentinels, sentinels->polled, peer)) &&
        read_view(sentinels, peer, &view)) {
        adopt(sentinels, &view);
        learn_others(sentinels);
        sentinels->poll_ms = wait_now_ms() + POLL_MS;
        return;
    }
    peer_close(peer);
    sentinels->polled = (sentinels->polled + 1) % sentinels->count;
    sentinels->poll_ms = wait_now_ms() + REST_MS;
}

/* ---- all Sentinels ---- */

const char *
sentinels_confirm(struct sentinels *sentinels, bool needs_majority)
{
    struct sentinels_address before = sentinels->master;
    const char *doubt = NULL;
    uint32_t answers = 0;

    for (uint32_t i = 0; i < sentinels->count; i++) {
        struct peer peer;
        struct view view;
        bool has_view =
            dial(sentinels, i, &peer) && read_view(sentinels, &peer, &view);

        peer_close(&peer);
        if (!has_view) continue;
        answers++;
        adopt(sentinels, &view);
        if (view.is_down) doubt = "the Sentinels take the master for down";
        if (view.is_failing_over) doubt = "a failover is under way";
        if (!is_same_address(&view.master, &before))
            doubt = "a Sentinel names another master";
    }
    if (doubt == NULL && needs_majority && 2 * answers <= sentinels->count)
        return "most Sentinels do not answer";
    return doubt;
}

/* ---- opening ---- */

/* Return the reply to INFO or ROLE, or NULL. The user that Sentinel's manual
 * recommends for clients has only the latter. */
static redisReply *
try_login(struct sentinels *sentinels, char *user, char *password)
{
    redisReply *info;

    sentinels->login.user = user;
    sentinels->login.password = password;
    peer_close(&sentinels->peer);
    if (!peer_open_first(&sentinels->peer, &sentinels->login)) return NULL;
    info = peer_call(&sentinels->peer, 2, (const char *[]){"INFO", "server"});
    if (info != NULL || sentinels->peer.code != CTL_NO_AUTH) return info;
    return peer_call(&sentinels->peer, 1, (const char *[]){"ROLE"});
}

/* Many Sentinels need no login, or take the master's. */
static bool
log_in(struct sentinels *sentinels, const struct ctl *url, bool *is_sentinel,
       struct failure *failure)
{
    const struct peer *peer = &sentinels->peer;
    redisReply *info = try_login(sentinels, NULL, NULL);

    if (info == NULL && peer->code == CTL_NO_AUTH) {
        if (url->sentinel_password != NULL) {
            info = try_login(sentinels, url->sentinel_user,
                             url->sentinel_password);
        } else if (url->password != NULL) {
            info = try_login(sentinels, url->user, url->password);
        }
    }
    if (info == NULL)
        return failure_set(failure, peer->code, "Sentinel: %s%s", peer->error,
                           peer->code == CTL_NO_AUTH
                               ? " (put its password in KULA_SENTINEL_AUTH)"
                               : "");
    *is_sentinel = sentinels_match_info(info) ||
                   bytes_is_nocase(value_bytes(value_at(info, 0)), "sentinel");
    freeReplyObject(info);
    return *is_sentinel ||
           failure_set(failure, CTL_USAGE,
                       "%s:%u is not a Sentinel; give a Sentinel's address, or "
                       "no master name",
                       url->host, url->port);
}

static bool
choose_name(struct sentinels *sentinels, const char *wanted,
            struct failure *failure)
{
    redisReply *reply =
        peer_call(&sentinels->peer, 2, (const char *[]){"SENTINEL", "MASTERS"});
    const redisReply *masters = reply;
    struct buf names = {0};

    /* That user may not list the masters, but ROLE has their names too. */
    if (reply == NULL && sentinels->peer.code == CTL_NO_AUTH) {
        reply = peer_call(&sentinels->peer, 1, (const char *[]){"ROLE"});
        masters = value_at(reply, 1);
    }
    if (reply == NULL)
        return failure_set(failure, sentinels->peer.code, "Sentinel: %s",
                           sentinels->peer.error);
    for (size_t i = 0; i < value_count(masters); i++) {
        const redisReply *row = value_at(masters, i);
        const char *name = value_count(row) > 0 ? value_text(row, "name")
                                                : value_bytes(row).data;

        buf_must_printf(&names, "%s%s", i > 0 ? ", " : "", name);
        if (wanted != NULL ? !strcmp(name, wanted) : value_count(masters) == 1)
            (void)snprintf(sentinels->name, sizeof(sentinels->name), "%s",
                           name);
    }
    if (names.used == 0) buf_must_printf(&names, "none");
    if (sentinels->name[0] == '\0')
        (void)failure_set(failure, CTL_USAGE,
                          "after the Sentinel's address, name one of its "
                          "masters: %.*s",
                          (int)names.used, names.data);
    buf_deinit(&names);
    freeReplyObject(reply);
    return sentinels->name[0] != '\0';
}

struct sentinels *
sentinels_open(const struct ctl *url, const char *name, bool *is_sentinel,
               struct failure *failure)
{
    struct sentinels *sentinels = mem_must_zero(sizeof(*sentinels));

    *is_sentinel = false;
    sentinels->login = *url;
    sentinels->login.may_be_user = false;
    sentinels->epoch = -1;
    sentinels->count = 1;
    memcpy(sentinels->known[0].host, url->host, sizeof(url->host));
    sentinels->known[0].port = url->port;
    if (log_in(sentinels, url, is_sentinel, failure) &&
        choose_name(sentinels, name, failure)) {
        sentinels_poll(sentinels);
        if (sentinels->epoch >= 0) return sentinels;
        (void)failure_set(failure, CTL_NO_CONNECTION,
                          "the Sentinel gives no address for %s",
                          sentinels->name);
    }
    sentinels_free(sentinels);
    return NULL;
}

void
sentinels_free(struct sentinels *sentinels)
{
    if (sentinels != NULL) peer_close(&sentinels->peer);
    mem_free(sentinels);
}

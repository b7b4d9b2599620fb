/*
 * One pattern covers both kinds of channel, because the source may publish
 * either. The answer to a PING follows all earlier notifications, which tells a
 * quiet source from a late or dead connection.
 */
#include "ctl/migrate/subscription.h"

#include "base/memory.h"
#include "base/number.h"
#include "ctl/migrate/meter.h"
#include "ctl/wait.h"

#define PATTERN "__key*@*__:*"

enum {
    POLL_MS = 50,
    PING_MS = 100,
    SILENCE_MS = 30 * 1000,
    CHANGED_BYTES_MAX = 32 * 1024 * 1024,
    POSITIONS = 1024 * 1024,
    PREFIX_BYTES = sizeof("__keyspace@") - 1,
};

/* ---- messages ---- */

/* __keyspace@DB__:KEY carries the event, and __keyevent@DB__:EVENT the key. */
bool
subscription_parse(const redisReply *message, struct key_name *key,
                   struct bytes *event)
{
    struct bytes channel = value_bytes(value_at(message, 2)), rest;
    struct bytes payload = value_bytes(value_at(message, 3));
    bool names_key = !strncmp(channel.data, "__keyspace@", PREFIX_BYTES);
    const char *digits, *end;
    int64_t db;

    if (!names_key && strncmp(channel.data, "__keyevent@", PREFIX_BYTES) != 0)
        return false;
    digits = channel.data + PREFIX_BYTES;
    end = strstr(digits, "__:");
    if (end == NULL ||
        !number_parse_int(bytes_of(digits, (size_t)(end - digits)), &db) ||
        db < 0)
        return false;
    rest = bytes_of(end + 3, channel.size - (size_t)(end + 3 - channel.data));
    *key = (struct key_name){(uint64_t)db, names_key ? rest : payload};
    *event = names_key ? payload : rest;
    return true;
}

/* The source causes some events by itself, so they do not prove that writers
 * run. "del" is one of them when it follows the expiry of a hash's last field.
 */
static bool
is_write(struct subscription *subscription, struct key_name key,
         struct bytes event)
{
    uint64_t hash = key_name_hash(key);
    uint64_t *expiring = &subscription->expiring[hash % SUBSCRIPTION_EXPIRING];

    if (bytes_is_nocase(event, "hexpired")) {
        *expiring = hash;
        return false;
    }
    if (bytes_is_nocase(event, "del"))
        return *expiring != hash && !subscription->is_replica;
    if (*expiring == hash) *expiring = 0;
    return !bytes_is_nocase(event, "expired") &&
           !bytes_is_nocase(event, "evicted");
}

static bool
keeps_middle(struct bytes event)
{
    static const char *const events[] = {"lpush", "rpush",  "lpop",   "rpop",
                                         "ltrim", "expire", "persist"};

    for (size_t i = 0; i < ARRAY_LEN(events); i++) {
        if (bytes_is_nocase(event, events[i])) return true;
    }
    return false;
}

static bool
is_at(const struct key_list *list, uint32_t position, struct key_name key)
{
    return position < list->count && key_name_equal(list->keys[position], key);
}

/* The next two functions need the mutex. */

static void
note_write(struct subscription *subscription)
{
    subscription->state.writes++;
    subscription->state.write_ms = wait_now_ms();
}

static void
note_key(struct subscription *subscription, struct key_name key, bool is_at_end)
{
    uint32_t *position =
        &subscription->positions[key_name_hash(key) % POSITIONS];
    struct changed_keys *changed = &subscription->changed;
    struct key_list *list = is_at_end ? &changed->at_ends : &changed->others;

    if (is_at(&changed->others, *position, key) || is_at(list, *position, key))
        return;
    if (changed->at_ends.bytes + changed->others.bytes < CHANGED_BYTES_MAX) {
        *position = list->count;
        key_list_add(list, key);
    } else {
        subscription->is_overflowing = true;
    }
}

static void
take_message(struct subscription *subscription, const redisReply *message)
{
    struct key_name key;
    struct bytes event;

    if (!subscription_parse(message, &key, &event) ||
        bytes_is_nocase(event, "keymiss"))
        return;
    (void)pthread_mutex_lock(&subscription->mutex);
    if (is_write(subscription, key, event)) note_write(subscription);
    note_key(subscription, key, keeps_middle(event));
    (void)pthread_mutex_unlock(&subscription->mutex);
}

/* ---- the thread ---- */

static bool
subscribe(const struct pipeline *source, uint32_t attempt, struct peer *peer)
{
    redisReply *reply =
        pipeline_dial(source, attempt, peer)
            ? peer_call(peer, 2, (const char *[]){"PSUBSCRIBE", PATTERN})
            : NULL;

    if (reply == NULL) {
        peer_close(peer);
        return false;
    }
    freeReplyObject(reply);
    return true;
}

/* Any reply that is not a message answers the PING, even an error. */
static void
read_messages(struct subscription *subscription)
{
    int64_t ping_ms = 0, data_ms = wait_now_ms();
    struct peer *peer = &subscription->peer;
    bool awaits_answer = false;

    while (!subscription->is_stopping && peer->context != NULL &&
           wait_now_ms() - data_ms < SILENCE_MS) {
        redisReply *reply;

        if (!awaits_answer && wait_now_ms() - ping_ms >= PING_MS) {
            ping_ms = wait_now_ms();
            peer_send(peer, BYTES_LIT("*1\r\n$4\r\nPING\r\n"));
            awaits_answer = true;
        }
        reply = peer_poll(peer, POLL_MS);
        if (reply == NULL) continue;
        data_ms = wait_now_ms();
        if (bytes_is_nocase(value_bytes(value_at(reply, 0)), "pmessage")) {
            take_message(subscription, reply);
        } else {
            awaits_answer = false;
            (void)pthread_mutex_lock(&subscription->mutex);
            subscription->state.heard_ms = ping_ms;
            (void)pthread_mutex_unlock(&subscription->mutex);
        }
        freeReplyObject(reply);
    }
    peer_close(peer);
}

static void
set_connected(struct subscription *subscription, bool is_connected)
{
    (void)pthread_mutex_lock(&subscription->mutex);
    subscription->state.is_connected = is_connected;
    subscription->state.gaps += is_connected;
    note_write(subscription);
    (void)pthread_mutex_unlock(&subscription->mutex);
}

static void *
receive_all(void *argument)
{
    struct subscription *subscription = argument;
    uint32_t attempt = 0;

    for (;;) {
        read_messages(subscription);
        if (subscription->is_stopping) return NULL;
        set_connected(subscription, false);
        meter_note("lost the subscription to the source's notifications");
        do {
            (void)wait_pause(INT64_MAX);
            if (subscription->is_stopping) return NULL;
        } while (
            !subscribe(subscription->source, attempt++, &subscription->peer));
        set_connected(subscription, true);
    }
}

/* ---- the caller's side ---- */

bool
subscription_open(const struct pipeline *source, struct peer *peer)
{
    const char *answer;

    if (subscribe(source, source->contact, peer)) return true;
    answer = strstr(peer->error, "ERR "); /* without advice about Kula */
    return failure_set(
        source->failure, peer->code == CTL_NO_AUTH ? peer->code : CTL_REFUSED,
        "--follow with SCAN needs PSUBSCRIBE " PATTERN " on the source: %s",
        answer != NULL ? answer : peer->error);
}

bool
subscription_start(struct subscription *subscription,
                   const struct pipeline *source)
{
    *subscription = (struct subscription){
        .source = source,
        .mutex = PTHREAD_MUTEX_INITIALIZER,
        .state = {.heard_ms = wait_now_ms(), .is_connected = true},
        .positions = mem_must_zero(POSITIONS * sizeof(uint32_t))};
    subscription->is_running =
        subscription_open(source, &subscription->peer) &&
        failure_start_thread(source->failure, &subscription->thread,
                             receive_all, subscription);
    return subscription->is_running;
}

void
subscription_stop(struct subscription *subscription)
{
    subscription->is_stopping = true;
    if (subscription->is_running)
        (void)pthread_join(subscription->thread, NULL);
    peer_close(&subscription->peer);
    key_list_deinit(&subscription->changed.at_ends);
    key_list_deinit(&subscription->changed.others);
    mem_free(subscription->positions);
}

struct subscription_state
subscription_state(struct subscription *subscription)
{
    struct subscription_state state;

    (void)pthread_mutex_lock(&subscription->mutex);
    state = subscription->state;
    state.waiting = subscription->changed.at_ends.count +
                    subscription->changed.others.count;
    (void)pthread_mutex_unlock(&subscription->mutex);
    return state;
}

/* An overflow is counted when it ends, so that a comparison that starts later
 * covers all the names that were dropped. */
struct changed_keys
subscription_take(struct subscription *subscription)
{
    struct changed_keys changed;

    (void)pthread_mutex_lock(&subscription->mutex);
    changed = subscription->changed;
    subscription->changed = (struct changed_keys){0};
    subscription->state.gaps += subscription->is_overflowing;
    subscription->is_overflowing = false;
    (void)pthread_mutex_unlock(&subscription->mutex);
    return changed;
}

void
subscription_note_gap(struct subscription *subscription)
{
    (void)pthread_mutex_lock(&subscription->mutex);
    subscription->state.gaps++;
    (void)pthread_mutex_unlock(&subscription->mutex);
}

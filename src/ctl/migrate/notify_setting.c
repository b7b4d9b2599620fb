#include "ctl/migrate/notify_setting.h"

#include "ctl/migrate/cut_over.h"
#include "ctl/migrate/subscription.h"
#include "ctl/wait.h"

#include <inttypes.h>
#include <stdio.h>
#include <unistd.h>

#define NAME "notify-keyspace-events"

enum { PROBE_NAMES_MAX = 4096, POLL_MS = 50 };

/* ---- CONFIG ---- */

static bool
covers_all_writes(const char *letters)
{
    static const char classes[] = "g$lshzt";

    return strpbrk(letters, "KE") != NULL &&
           (strchr(letters, 'A') != NULL ||
            strspn(classes, letters) == strlen(classes));
}

/* Take the value from a reply to CONFIG GET, and free the reply. */
static bool
take_letters(redisReply *reply, char letters[NOTIFY_LETTERS_MAX])
{
    bool is_known = value_find(reply, NAME) != NULL &&
                    strlen(value_text(reply, NAME)) + 2 < NOTIFY_LETTERS_MAX;

    (void)snprintf(letters, NOTIFY_LETTERS_MAX, "%s", value_text(reply, NAME));
    freeReplyObject(reply);
    return is_known;
}

static bool
read_letters(struct source *source, char letters[NOTIFY_LETTERS_MAX])
{
    return take_letters(
        pipeline_try(&source->pipeline, PIPELINE_ANY_DB,
                     PIPELINE_WORDS(BYTES_LIT("CONFIG"), BYTES_LIT("GET"),
                                    BYTES_LIT(NAME))),
        letters);
}

/* On Kula, CONFIG SET also saves the value for the whole ring. */
static bool
lacks_ring_value(struct source *source)
{
    redisReply *list =
        source->is_kula ? pipeline_try(&source->pipeline, PIPELINE_ANY_DB,
                                       PIPELINE_WORDS(BYTES_LIT("KULA.CONFIG"),
                                                      BYTES_LIT("LIST")))
                        : NULL;
    const redisReply *row = value_find(list, NAME);
    bool is_lacking = row != NULL && value_find(row, "ring_value") == NULL;

    freeReplyObject(list);
    return is_lacking;
}

/* Return false if the source refuses. Needs the mutex. */
static bool
extend(struct notify_setting *setting, const char *letters)
{
    struct source *source = setting->source;
    char wanted[NOTIFY_LETTERS_MAX + 2];
    redisReply *reply;
    bool is_set;

    /* Another value than the original is the operator's, and must stay. */
    setting->is_unset =
        lacks_ring_value(source) ||
        (setting->is_unset && !strcmp(letters, setting->original));
    (void)snprintf(wanted, sizeof(wanted), "%s%sA", letters,
                   strpbrk(letters, "KE") != NULL ? "" : "E");
    reply = pipeline_try(&source->pipeline, PIPELINE_ANY_DB,
                         PIPELINE_WORDS(BYTES_LIT("CONFIG"), BYTES_LIT("SET"),
                                        BYTES_LIT(NAME), bytes_str(wanted)));
    is_set = reply != NULL && reply->type != REDIS_REPLY_ERROR;
    freeReplyObject(reply);
    if (!is_set) return false;
    setting->changes++;
    (void)snprintf(setting->original, sizeof(setting->original), "%s", letters);
    meter_note("changed the source's " NAME " from \"%s\" to \"%s\" until "
               "kula-ctl ends",
               letters, wanted);
    return read_letters(source, setting->applied) &&
           covers_all_writes(setting->applied);
}

static bool
ensure(struct notify_setting *setting, const char *letters)
{
    bool is_on = covers_all_writes(letters);

    (void)pthread_mutex_lock(&setting->mutex);
    if (!is_on && !setting->is_restored) is_on = extend(setting, letters);
    (void)pthread_mutex_unlock(&setting->mutex);
    return is_on;
}

/* Return false if the connection fails or the source refuses. */
static bool
restore_through(const struct notify_setting *setting, struct peer *peer)
{
    char letters[NOTIFY_LETTERS_MAX];
    redisReply *reply;

    if (!take_letters(
            peer_call(peer, 3, (const char *[]){"CONFIG", "GET", NAME}),
            letters))
        return false;
    if (setting->applied[0] != '\0' && strcmp(letters, setting->applied) != 0) {
        meter_note("left the source's " NAME " at \"%s\": it has changed "
                   "meanwhile",
                   letters);
        return true;
    }
    reply = peer_call(
        peer, 4, (const char *[]){"CONFIG", "SET", NAME, setting->original});
    if (reply == NULL) return false;
    freeReplyObject(reply);
    if (setting->is_unset)
        freeReplyObject(
            peer_call(peer, 3, (const char *[]){"KULA.CONFIG", "UNSET", NAME}));
    meter_note("restored the source's " NAME " to \"%s\"", setting->original);
    return true;
}

/* The pipeline may be in use or have failed, so this makes its own connection.
 */
static void
restore(void *context)
{
    struct notify_setting *setting = context;
    const struct pipeline *pipeline = &setting->source->pipeline;
    uint32_t attempt;
    bool is_done;

    (void)pthread_mutex_lock(&setting->mutex);
    setting->is_restored = true;
    is_done = setting->changes == 0;
    for (attempt = 0; attempt < pipeline_contacts(pipeline) && !is_done;
         attempt++) {
        struct peer peer;

        is_done = pipeline_dial(pipeline, attempt, &peer) &&
                  restore_through(setting, &peer);
        peer_close(&peer);
    }
    if (!is_done)
        meter_note(
            "could not restore a setting; on the source, run CONFIG SET " NAME
            " \"%s\"",
            setting->original);
    (void)pthread_mutex_unlock(&setting->mutex);
}

/* ---- the probe ---- */

/* One write of each class. Its event has the name of the command. */
static const struct {
    const char *name, *arguments[3];
} probes[] = {
    {"set", {"1"}},       {"rpush", {"1"}},     {"sadd", {"1"}},
    {"hset", {"1", "1"}}, {"zadd", {"1", "1"}}, {"xadd", {"*", "1", "1"}},
    {"del", {NULL}},
};

struct probe {
    struct pipeline *source;
    char key[64];
    char refusal[CTL_ERROR_MAX / 2]; /* the first error reply */
};

static bool
note_refusal(void *context, const struct pipeline_step *step,
             redisReply **reply)
{
    struct probe *probe = context;

    (void)step;
    if ((*reply)->type == REDIS_REPLY_ERROR && probe->refusal[0] == '\0')
        (void)snprintf(probe->refusal, sizeof(probe->refusal), "%s",
                       (*reply)->str);
    return true;
}

static void
queue_delete(struct probe *probe)
{
    pipeline_add(probe->source, 0, 0,
                 PIPELINE_WORDS(BYTES_LIT("DEL"), bytes_str(probe->key)));
}

/* Find a name that this node serves and that the user may delete. */
static bool
choose_key(struct probe *probe)
{
    uint32_t attempt = 0;

    do {
        (void)snprintf(probe->key, sizeof(probe->key),
                       "kula-ctl:probe:%d:%" PRId64 ":%u", (int)getpid(),
                       wait_wall_ms(), attempt);
        probe->refusal[0] = '\0';
        queue_delete(probe);
        if (!pipeline_run(probe->source, RETRY_REST, note_refusal, probe))
            return false;
    } while (!strncmp(probe->refusal, "MOVED ", 6) &&
             ++attempt < PROBE_NAMES_MAX);
    return probe->refusal[0] == '\0';
}

static bool
write_probes(struct probe *probe)
{
    uint32_t i, count;

    meter_note("cannot read the source's " NAME "; testing it with the "
               "temporary key %s",
               probe->key);
    for (i = 0; probes[i].arguments[0] != NULL; i++) {
        struct bytes words[5] = {bytes_str(probes[i].name),
                                 bytes_str(probe->key)};

        for (count = 2;
             count < ARRAY_LEN(words) && probes[i].arguments[count - 2] != NULL;
             count++)
            words[count] = bytes_str(probes[i].arguments[count - 2]);
        pipeline_add(probe->source, 0, 0, words, count);
        queue_delete(probe);
    }
    return pipeline_run(probe->source, RETRY_REST, note_refusal, probe) &&
           probe->refusal[0] == '\0';
}

static bool
hears_all_probes(const struct probe *probe, struct peer *peer)
{
    int64_t deadline_ms = wait_now_ms() + probe->source->ctl->timeout_ms;
    uint32_t missing = (1u << ARRAY_LEN(probes)) - 1, i;

    while (missing != 0 && peer->context != NULL &&
           wait_now_ms() < deadline_ms) {
        redisReply *message = peer_poll(peer, POLL_MS);
        struct key_name key;
        struct bytes event;

        if (subscription_parse(message, &key, &event) &&
            bytes_equal(key.name, bytes_str(probe->key))) {
            for (i = 0; i < ARRAY_LEN(probes); i++) {
                if (bytes_is_nocase(event, probes[i].name))
                    missing &= ~(1u << i);
            }
        }
        freeReplyObject(message);
    }
    return missing == 0;
}

/* Return false, and say why, unless every class of write is announced. */
static bool
run_probe(struct source *source, char problem[CTL_ERROR_MAX])
{
    struct probe probe = {.source = &source->pipeline};
    struct peer peer = {0};
    bool is_on = subscription_open(probe.source, &peer) && choose_key(&probe) &&
                 write_probes(&probe) && hears_all_probes(&probe, &peer);

    peer_close(&peer);
    (void)snprintf(
        problem, CTL_ERROR_MAX, "CONFIG GET is refused, and a test write %s%s",
        probe.refusal[0] != '\0' ? "failed: " : "sent no notification",
        probe.refusal);
    return is_on;
}

/* ---- both ---- */

bool
notify_setting_enable(struct notify_setting *setting, struct source *source,
                      bool is_forced)
{
    struct failure *failure = source->pipeline.failure;
    char letters[NOTIFY_LETTERS_MAX], problem[CTL_ERROR_MAX];

    *setting = (struct notify_setting){.source = source,
                                       .mutex = PTHREAD_MUTEX_INITIALIZER};
    if (!cut_over_set_cleanup(restore, setting, failure)) return false;
    if (read_letters(source, letters)) {
        setting->is_managed = ensure(setting, letters);
        if (setting->is_managed) return true;
        (void)snprintf(problem, sizeof(problem),
                       "it is \"%s\", and CONFIG SET is refused", letters);
    } else if (run_probe(source, problem)) {
        return true;
    }
    if (!is_forced || failure->code != CTL_OK)
        return failure_set(failure, CTL_REFUSED,
                           "set " NAME
                           " to EA on the source, or use --force to "
                           "follow without this check: %s",
                           problem);
    meter_note("warning: " NAME
               " may be off: %s. Changes without a notification "
               "are copied only at the cut-over, which may also overlook "
               "running writers",
               problem);
    return true;
}

bool
notify_setting_renew(struct notify_setting *setting)
{
    struct failure *failure = setting->source->pipeline.failure;
    char letters[NOTIFY_LETTERS_MAX];

    if (setting->is_managed)
        setting->is_managed = read_letters(setting->source, letters);
    if (!setting->is_managed) return failure->code == CTL_OK;
    /* Each node would then return to its file's value at its next reload. */
    if (setting->changes > 0 && covers_all_writes(letters) &&
        lacks_ring_value(setting->source))
        memcpy(letters, setting->original, sizeof(letters));
    if (!ensure(setting, letters))
        return failure_set(failure, CTL_REFUSED,
                           "the source's " NAME " has changed to \"%s\", and "
                           "CONFIG SET is refused",
                           letters);
    return failure->code == CTL_OK;
}

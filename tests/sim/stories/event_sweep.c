/*
 * Events follow the writes.
 *
 * Each command that notifies races with DEL and with SET, on keys that exist
 * and on keys that do not. Its events must replay to the keys' final state.
 */
#include "sim/stories/pubsub_client.h"

#include "redis/command/notify_rules.h"
#include "sim/stories/memory_sweep_rows.h"
#include "sim/threads.h"

#include <stdio.h>

#define LIST_DUMP                                                              \
    "\"\\x01\\x01\\x01\\x61\\x09\\x00\\x25\\x42\\x03\\x5f\\xd9\\x46\\x87\\xd3" \
    "\""
#define BLOOM_HEAD                                                             \
    "\""                                                                       \
    "\\x01\\x00\\x00\\x00\\x00\\x00\\x00\\x00\\x01\\x00\\x00\\x00"             \
    "\\x05\\x00\\x00\\x00\\x02\\x00\\x00\\x00"                                 \
    "\\x08\\x00\\x00\\x00\\x00\\x00\\x00\\x00"                                 \
    "\\x40\\x00\\x00\\x00\\x00\\x00\\x00\\x00"                                 \
    "\\x01\\x00\\x00\\x00\\x00\\x00\\x00\\x00"                                 \
    "\\x9a\\x99\\x99\\x99\\x99\\x99\\xa9\\x3f"                                 \
    "\\x4a\\xf7\\xd4\\x9e\\xde\\xf0\\x18\\x40\\x05\\x00\\x00\\x00"             \
    "\\x0a\\x00\\x00\\x00\\x00\\x00\\x00\\x00\\x00\""

/* For the commands whose row in GROUPS changes nothing. */
static const struct group MORE[] = {
    {&STRING, KEEPS, {"SET @ x;DELEX @ IFEQ x", "SET @ x;DELIFEQ @ x"}},
    {&STRING, KEEPS, {"PEXPIRE @ 999000", "KULA.RESOLVE @ x"}},
    {&HASH, KEEPS, {"HEXPIRE @ 999 FIELDS 1 n;HPERSIST @ FIELDS 1 n"}},
    {&STREAM,
     KEEPS,
     {"XGROUP CREATECONSUMER @ g c",
      "XREADGROUP GROUP g c STREAMS @ >;XACKDEL @ g IDS 1 1-1"}},
    {&NOTHING,
     KEEPS,
     {"RESTORE @ 0 " LIST_DUMP, "KULA.RESTORE @ 0 " LIST_DUMP,
      "BF.LOADCHUNK @ 1 " BLOOM_HEAD}},
};

/* These have a rule, but no event. */
static const char SILENT[] = " xack xnack xcfgset xidmprecord ";

struct race {
    struct sim *sim;
    struct peer *first, *rival, *listener;
    int64_t lead_ms;
    bool is_present[2];   /* k and kt, by their events */
    struct buf notifiers; /* names, each between spaces */
};

/* Return the number of commands. */
static uint32_t
send_row(struct peer *peer, const char *text, size_t size)
{
    struct buf out = {0};
    uint32_t count = 1;

    for (size_t i = 0; i < size; i++) {
        count += text[i] == ';';
        buf_must_add(&out,
                     text[i] == '@'   ? "k"
                     : text[i] == ';' ? "\n"
                                      : text + i,
                     1);
    }
    buf_must_add(&out, "\n", 1);
    sim_send(peer->sim, peer->conn, buf_bytes(&out));
    buf_deinit(&out);
    return count;
}

static void
await_replies(struct peer *peer, uint32_t count)
{
    peer_send(peer, "ECHO over");
    while (count-- > 0)
        (void)peer_next(peer, RECOVERY_MS);
    HEARS(peer, "over");
}

/* Apply the events of all answered writes, and return their number. */
static uint32_t
replay(struct race *race)
{
    ASKS(race->rival, "SET end 1", "OK");
    for (uint32_t count = 0;; count++) {
        const char *event =
            strrchr(peer_next(race->listener, RECOVERY_MS), ':');

        cr_assert(event != NULL);
        if (strcmp(event, ":end set") == 0) return count;
        race->is_present[event[2] == 't'] =
            strstr(event, " del") == NULL && strstr(event, "_from") == NULL;
    }
}

/* Run all but the row's last command, and return that. */
static const char *
prepare(struct race *race, const struct shape *shape, const char *row)
{
    const char *last = strrchr(row, ';');
    char text[2000];

    (void)snprintf(text, sizeof(text),
                   "SELECT 1;DEL @;SELECT 0;DEL @ @t;%s%s;%.*s", shape->create,
                   shape->count == 0  ? ""
                   : shape->has_names ? " 0 0"
                                      : " 0",
                   last != NULL ? (int)(last - row) : 4,
                   last != NULL ? row : "PING");
    await_replies(race->rival, send_row(race->rival, text, strlen(text)));
    (void)replay(race);
    return last != NULL ? last + 1 : row;
}

static void
note_notifier(struct race *race, const char *line)
{
    const char *second = strchr(line, ' ') + 1;
    const struct bytes words[] = {bytes_of(line, strcspn(line, " ")),
                                  bytes_of(second, strcspn(second, " "))};

    buf_must_printf(&race->notifiers, " %s ", cmd_find(words, 2)->name);
}

/* Return false if the row has no event on this shape. */
static bool
run_races(struct race *race, const struct shape *shape, const char *row)
{
    static const char *const rivals[] = {"DEL k kt", "MSET k 1 kt 1"};
    const char *line = prepare(race, shape, row);

    await_replies(race->first, send_row(race->first, line, strlen(line)));
    if (replay(race) == 0) return false;
    note_notifier(race, line);
    for (size_t i = 0; i < ARRAY_LEN(rivals); i++) {
        (void)prepare(race, shape, row);
        (void)send_row(race->first, line, strlen(line));
        (void)sim_run_for(race->sim, race->lead_ms);
        peer_send(race->rival, "%s", rivals[i]);
        await_replies(race->first, 1);
        await_replies(race->rival, 1);
        (void)replay(race);
        /* A read would take a lease, for which the rival must wait too. */
        peer_send(race->rival, "DEL k\nDEL kt");
        for (size_t key = 0; key < 2; key++)
            cr_expect(*peer_next(race->rival, RECOVERY_MS) ==
                          '0' + race->is_present[key],
                      "%.40s against %s", line, rivals[i]);
    }
    return true;
}

static void
run_groups(struct race *race, const struct group *groups, size_t count)
{
    for (size_t i = 0; i < count; i++) {
        for (const char *const *row = groups[i].lines; *row != NULL; row++) {
            if (!run_races(race, groups[i].shape, *row))
                (void)run_races(race, &NOTHING, *row);
        }
    }
}

static void
check_coverage(struct race *race)
{
    buf_must_add(&race->notifiers, SILENT, sizeof(SILENT));
    for (uint32_t i = 0; i < cmd_count(); i++) {
        const struct cmd_spec *spec = cmd_at(i);
        char name[64];

        (void)snprintf(name, sizeof(name), " %s ", spec->name);
        if (notify_rules_has(spec) && !(spec->flags & CMD_INTERNAL))
            cr_expect(strstr(race->notifiers.data, name) != NULL,
                      "%s has no row with an event", spec->name);
    }
}

static void
sweep(bool has_threads, bool is_forwarded)
{
    struct sim *sim = ring_with_spares(3, 3, 1);
    uint32_t primary = primary_of(sim, 0, 3, "k");
    struct race race = {.sim = sim,
                        .first = peer_open(sim, primary, 0),
                        .rival =
                            peer_open(sim, (primary + is_forwarded) % 3, 1),
                        .listener = peer_open(sim, (primary + 1) % 3, 1)};

    ASKS(race.rival, "CONFIG SET notify-keyspace-events KA", "OK");
    ASKS(race.listener, "PSUBSCRIBE *@0*", "psubscribe *@0* 1");
    if (has_threads) {
        sim_interleave(sim, NULL, NULL);
    } else { /* the first write ends last */
        ASKS(race.first, "KULA.QUORUM W 3", "OK");
        sim_slow(sim, primary, (primary + 2) % 3, 25);
        race.lead_ms = 3;
    }
    run_groups(&race, GROUPS, ARRAY_LEN(GROUPS));
    run_groups(&race, MORE, ARRAY_LEN(MORE));
    check_coverage(&race);
    buf_deinit(&race.notifiers);
    peer_close(race.first);
    peer_close(race.rival);
    peer_close(race.listener);
    sim_free(sim);
}

CASE(events, follow_writes_that_end_out_of_order)
{
    sweep(false, false);
}

CASE(events, follow_forwarded_writes)
{
    sweep(false, true);
}

FULL_CASE(events, follow_the_writes_of_threads)
{
    sweep(true, false);
}

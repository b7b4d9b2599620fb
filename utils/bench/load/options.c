#include "options.h"

#include <errno.h>
#include <getopt.h>
#include <math.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

static const char HELP[] =
    "Usage: kula-load [option...]\n"
    "\n"
    "Sends GET and SET to a server and measures it. Keys are 16 bytes,\n"
    "`key:` and twelve digits from 000000000000 on.\n"
    "\n"
    "Server\n"
    "  --host ADDRESS        numeric IPv4 or IPv6 address (127.0.0.1)\n"
    "  --port N[,N...]       connections use these ports in turn (6379)\n"
    "  --unix PATH           a unix socket instead\n"
    "  --protocol NAME       resp or memcache (resp)\n"
    "  --cacert FILE         use TLS, and trust this certificate authority\n"
    "  --pass PASSWORD       log in\n"
    "  --user NAME           as this user (default)\n"
    "  --pid N               measure this process's CPU; repeat it for a sum\n"
    "\n"
    "Load\n"
    "  --connections N       (50)\n"
    "  --users N             keep N batches under way, each to a random port,\n"
    "                        so that a slow server gets its full share\n"
    "  --routes FILE         with --users, be a cluster client that batches "
    "by\n"
    "                        server. A line 'r 0 99 2' lets the third port\n"
    "                        serve reads of slots 0 to 99; 'w' is for writes\n"
    "  --pipeline N          requests in a batch; the next batch is sent when\n"
    "                        all replies have come (1)\n"
    "  --keys N              number of different keys (1000000)\n"
    "  --first-key N         the number of the first one (0)\n"
    "  --new-keys N          every other key is new: N, N + 1 and so on\n"
    "  --value-size N|A-B    bytes, or drawn evenly from A to B (100)\n"
    "  --log-sizes           draw sizes evenly on a logarithmic scale\n"
    "  --json-values         lists of records instead of random bytes\n"
    "  --gets PERCENT        GETs; the others are SETs (100)\n"
    "  --command WORDS       send this instead, such as 'HSET h KEY VALUE'.\n"
    "                        KEY is the drawn key, KEY/N that of its number\n"
    "                        divided by N, OTHER another key, and NUMBER a\n"
    "                        random integer. A key may have a prefix: a:KEY.\n"
    "                        ' ; ' separates the commands of one request.\n"
    "                        Repeat it for a mix, with weights: '9 DEL KEY'\n"
    "  --read WORDS          the same, but count hits and misses\n"
    "  --refill WORDS        send this after a --read has missed\n"
    "  --slots A-B           skip commands whose KEY is in another cluster\n"
    "                        slot; they still count for --requests\n"
    "  --hot PERCENT         requests that go to the first key (0)\n"
    "  --cache-aside         only GETs, and a SET after each miss\n"
    "  --order NAME          uniform, zipf, scan or sequential (uniform)\n"
    "  --theta X             exponent of zipf and scan (0.99)\n"
    "  --scan-every N        order scan: draws between two runs (400000)\n"
    "  --scan-length N       order scan: keys in a run (100000)\n"
    "  --seed N              equal seeds draw equal keys (1)\n"
    "  --wait N              end each batch that writes with WAIT N 1000;\n"
    "                        N is at most 9\n"
    "  --rate N              requests a second over all connections; latency\n"
    "                        then counts from when a request was due\n"
    "  --sleep MS            with --rate, sleep so long instead of spinning\n"
    "\n"
    "Course\n"
    "  --preload             first SET every key once, in order\n"
    "  --warmup SECONDS      load that is not measured (0)\n"
    "  --requests N          end after so many; 0 with --preload: only that\n"
    "  --seconds S           end after so long (3, unless --requests)\n"
    "  --cpu N               stay on this core\n"
    "  --verify              compare every value that comes\n"
    "  --json                print one JSON object\n"
    "  --help\n"
    "\n"
    "Exit status: 0 measured, 1 failed or a value was wrong, 2 usage.\n";

enum option_id {
    OPT_HOST = 256,
    OPT_PORT,
    OPT_UNIX,
    OPT_PROTOCOL,
    OPT_CACERT,
    OPT_PASS,
    OPT_USER,
    OPT_PID,
    OPT_CONNECTIONS,
    OPT_USERS,
    OPT_ROUTES,
    OPT_PIPELINE,
    OPT_KEYS,
    OPT_FIRST_KEY,
    OPT_NEW_KEYS,
    OPT_VALUE_SIZE,
    OPT_LOG_SIZES,
    OPT_JSON_VALUES,
    OPT_GETS,
    OPT_COMMAND,
    OPT_READ,
    OPT_REFILL,
    OPT_SLOTS,
    OPT_HOT,
    OPT_SLEEP,
    OPT_CACHE_ASIDE,
    OPT_ORDER,
    OPT_THETA,
    OPT_SCAN_EVERY,
    OPT_SCAN_LENGTH,
    OPT_SEED,
    OPT_WAIT,
    OPT_RATE,
    OPT_PRELOAD,
    OPT_WARMUP,
    OPT_REQUESTS,
    OPT_SECONDS,
    OPT_CPU,
    OPT_VERIFY,
    OPT_JSON,
    OPT_HELP,
};

static const struct option OPTIONS[] = {
    {"host", required_argument, NULL, OPT_HOST},
    {"port", required_argument, NULL, OPT_PORT},
    {"unix", required_argument, NULL, OPT_UNIX},
    {"protocol", required_argument, NULL, OPT_PROTOCOL},
    {"cacert", required_argument, NULL, OPT_CACERT},
    {"pass", required_argument, NULL, OPT_PASS},
    {"user", required_argument, NULL, OPT_USER},
    {"pid", required_argument, NULL, OPT_PID},
    {"connections", required_argument, NULL, OPT_CONNECTIONS},
    {"users", required_argument, NULL, OPT_USERS},
    {"routes", required_argument, NULL, OPT_ROUTES},
    {"pipeline", required_argument, NULL, OPT_PIPELINE},
    {"keys", required_argument, NULL, OPT_KEYS},
    {"first-key", required_argument, NULL, OPT_FIRST_KEY},
    {"new-keys", required_argument, NULL, OPT_NEW_KEYS},
    {"value-size", required_argument, NULL, OPT_VALUE_SIZE},
    {"log-sizes", no_argument, NULL, OPT_LOG_SIZES},
    {"json-values", no_argument, NULL, OPT_JSON_VALUES},
    {"gets", required_argument, NULL, OPT_GETS},
    {"command", required_argument, NULL, OPT_COMMAND},
    {"read", required_argument, NULL, OPT_READ},
    {"refill", required_argument, NULL, OPT_REFILL},
    {"slots", required_argument, NULL, OPT_SLOTS},
    {"hot", required_argument, NULL, OPT_HOT},
    {"sleep", required_argument, NULL, OPT_SLEEP},
    {"cache-aside", no_argument, NULL, OPT_CACHE_ASIDE},
    {"order", required_argument, NULL, OPT_ORDER},
    {"theta", required_argument, NULL, OPT_THETA},
    {"scan-every", required_argument, NULL, OPT_SCAN_EVERY},
    {"scan-length", required_argument, NULL, OPT_SCAN_LENGTH},
    {"seed", required_argument, NULL, OPT_SEED},
    {"wait", required_argument, NULL, OPT_WAIT},
    {"rate", required_argument, NULL, OPT_RATE},
    {"preload", no_argument, NULL, OPT_PRELOAD},
    {"warmup", required_argument, NULL, OPT_WARMUP},
    {"requests", required_argument, NULL, OPT_REQUESTS},
    {"seconds", required_argument, NULL, OPT_SECONDS},
    {"cpu", required_argument, NULL, OPT_CPU},
    {"verify", no_argument, NULL, OPT_VERIFY},
    {"json", no_argument, NULL, OPT_JSON},
    {"help", no_argument, NULL, OPT_HELP},
    {NULL, 0, NULL, 0},
};

/* The number that `text` starts with; `end` gets what follows it. */
static bool
number_prefix(const char *text, uint64_t most, uint64_t *number, char **end)
{
    if (*text < '0' || *text > '9') return false;
    errno = 0;
    *number = strtoull(text, end, 10);
    return errno == 0 && *number <= most;
}

static bool
parse_u64(const char *text, uint64_t least, uint64_t most, uint64_t *number)
{
    char *end;

    return number_prefix(text, most, number, &end) && *end == '\0' &&
           *number >= least;
}

static bool
parse_u32(const char *text, uint32_t least, uint32_t most, uint32_t *number)
{
    uint64_t wide;

    if (!parse_u64(text, least, most, &wide)) return false;
    *number = (uint32_t)wide;
    return true;
}

static bool
parse_real(const char *text, double most, double *number)
{
    char *end;

    errno = 0;
    *number = strtod(text, &end);
    return errno == 0 && end != text && *end == '\0' && isfinite(*number) &&
           *number >= 0.0 && *number <= most;
}

/* "100" or "16-2048" */
static bool
parse_range(const char *text, uint32_t most, uint32_t *first, uint32_t *last)
{
    uint64_t least;
    char *end;

    if (!number_prefix(text, most, &least, &end)) return false;
    *first = *last = (uint32_t)least;
    return *end == '\0' ||
           (*end == '-' && parse_u32(end + 1, *first, most, last));
}

static bool
parse_ports(const char *text, struct options *options)
{
    uint64_t port;
    char *end;

    for (options->port_count = 0; options->port_count < OPTIONS_PORTS_MAX;
         text = end + 1) {
        if (!number_prefix(text, 65535, &port, &end) || port == 0) return false;
        options->ports[options->port_count++] = (uint16_t)port;
        if (*end != ',') return *end == '\0';
    }
    return false;
}

/* Finds `text` among `names`, which ends with NULL. */
static bool
parse_name(const char *text, const char *const *names, uint32_t *index)
{
    for (*index = 0; names[*index] != NULL; (*index)++) {
        if (strcmp(names[*index], text) == 0) return true;
    }
    return false;
}

static bool
parse_order(const char *text, enum keys_order *order)
{
    static const char *const NAMES[] = {"uniform", "zipf", "scan", "sequential",
                                        NULL};
    uint32_t index;

    if (!parse_name(text, NAMES, &index)) return false;
    *order = (enum keys_order)index;
    return true;
}

static bool
parse_protocol(const char *text, enum wire_protocol *protocol)
{
    static const char *const NAMES[] = {"resp", "memcache", NULL};
    uint32_t index;

    if (!parse_name(text, NAMES, &index)) return false;
    *protocol = (enum wire_protocol)index;
    return true;
}

static bool
parse_cpu(const char *text, int32_t *cpu)
{
    uint32_t number;

    if (!parse_u32(text, 0, 1023, &number)) return false;
    *cpu = (int32_t)number;
    return true;
}

/* Takes one option; false if its value is wrong. */
static bool
take(struct options *o, int id, const char *value)
{
    switch (id) {
    case OPT_HOST: o->host = value; return true;
    case OPT_PORT: return parse_ports(value, o);
    case OPT_UNIX: o->unix_path = value; return true;
    case OPT_PROTOCOL: return parse_protocol(value, &o->protocol);
    case OPT_CACERT: o->ca_path = value; return true;
    case OPT_PASS: o->password = value; return true;
    case OPT_USER: o->user = value; return true;
    case OPT_PID:
        return o->pid_count < OPTIONS_PORTS_MAX &&
               parse_u32(value, 1, INT32_MAX, &o->pids[o->pid_count++]);
    case OPT_CONNECTIONS:
        return parse_u32(value, 1, 60000, &o->connection_count);
    case OPT_USERS: return parse_u32(value, 1, 60000, &o->user_count);
    case OPT_ROUTES: o->routes_path = value; return true;
    case OPT_PIPELINE: return parse_u32(value, 1, 10000, &o->pipeline);
    case OPT_KEYS: return parse_u32(value, 1, KEYS_COUNT_MAX, &o->keys.count);
    case OPT_FIRST_KEY:
        return parse_u32(value, 0, KEYS_COUNT_MAX, &o->keys.first);
    case OPT_NEW_KEYS:
        return parse_u32(value, 1, KEYS_COUNT_MAX, &o->keys.first_new);
    case OPT_VALUE_SIZE:
        return parse_range(value, KEYS_VALUE_BYTES_MAX, &o->value_bytes_min,
                           &o->value_bytes_max);
    case OPT_LOG_SIZES: o->is_log_sizes = true; return true;
    case OPT_JSON_VALUES: o->is_json_values = true; return true;
    case OPT_GETS: return parse_u32(value, 0, 100, &o->get_percent);
    case OPT_COMMAND: return mix_add(&o->mix, value, false);
    case OPT_READ: return mix_add(&o->mix, value, true);
    case OPT_REFILL: return wire_parse_template(&o->mix.refill, value);
    case OPT_SLOTS:
        return parse_range(value, WIRE_SLOTS - 1, &o->slot_first,
                           &o->slot_last);
    case OPT_HOT: return parse_u32(value, 0, 100, &o->keys.hot_percent);
    case OPT_SLEEP: return parse_u32(value, 0, 1000, &o->sleep_ms);
    case OPT_CACHE_ASIDE: o->is_cache_aside = true; return true;
    case OPT_ORDER: return parse_order(value, &o->keys.order);
    case OPT_THETA: return parse_real(value, 10.0, &o->keys.theta);
    case OPT_SCAN_EVERY:
        return parse_u64(value, 1, UINT32_MAX, &o->keys.scan_every);
    case OPT_SCAN_LENGTH:
        return parse_u64(value, 1, UINT32_MAX, &o->keys.scan_length);
    case OPT_SEED: return parse_u64(value, 0, UINT64_MAX, &o->keys.seed);
    case OPT_WAIT: return parse_u32(value, 1, 9, &o->wait_count);
    case OPT_RATE: return parse_u64(value, 1, 100000000, &o->rate);
    case OPT_PRELOAD: o->preloads = true; return true;
    case OPT_WARMUP: return parse_real(value, 86400.0, &o->warmup_seconds);
    case OPT_REQUESTS:
        return parse_u64(value, 0, UINT64_MAX, &o->request_count);
    case OPT_SECONDS: return parse_real(value, 86400.0, &o->seconds);
    case OPT_CPU: return parse_cpu(value, &o->cpu);
    case OPT_VERIFY: o->verifies = true; return true;
    case OPT_JSON: o->is_json = true; return true;
    default: return false;
    }
}

static const char *
option_name(int id)
{
    size_t i;

    for (i = 0; OPTIONS[i].name != NULL; i++) {
        if (OPTIONS[i].val == id) return OPTIONS[i].name;
    }
    return "";
}

static enum options_verdict
wrong(const char *what)
{
    fprintf(stderr, "kula-load: %s (see --help)\n", what);
    return OPTIONS_WRONG;
}

static enum options_verdict
check(struct options *options, bool has_requests, bool has_seconds)
{
    double theta = options->keys.theta;

    if (!has_requests && !has_seconds) options->seconds = 3.0;
    if (!options->preloads && options->request_count == 0 &&
        options->seconds <= 0.0) {
        return wrong("nothing to do: --requests or --seconds");
    }
    if (theta < 1e-6 || fabs(theta - 1.0) < 1e-6) {
        return wrong("--theta must be above 0 and not 1");
    }
    if (options->slot_last - options->slot_first < WIRE_SLOTS - 1 &&
        (options->mix.count == 0 || options->request_count == 0 ||
         options->warmup_seconds > 0.0))
        return wrong("--slots needs --command and --requests, and no --warmup");
    if (options->user_count > 0 &&
        (options->rate > 0 || options->connection_count < options->port_count))
        return wrong("--users needs a connection for each port, and no --rate");
    if (options->routes_path != NULL &&
        (options->user_count == 0 || options->mix.count == 0 ||
         options->preloads))
        return wrong("--routes needs --users and --command, and no --preload");
    if (options->user != NULL && options->password == NULL)
        return wrong("--user needs --pass");
    if (options->password != NULL && options->protocol != WIRE_RESP)
        return wrong("--pass needs RESP");
    if (options->mix.refill.count > 0 && options->mix.count == 0)
        return wrong("--refill needs --read");
    if (options->mix.count > 0) {
        if (options->protocol != WIRE_RESP || options->verifies)
            return wrong("--command needs RESP and excludes --verify");
        options->get_percent = 0;
    }
    if (options->is_cache_aside && options->get_percent != 100) {
        return wrong("--cache-aside makes its own SETs");
    }
    return OPTIONS_RUN;
}

enum options_verdict
options_parse(struct options *options, int argc, char **argv)
{
    bool has_requests = false, has_seconds = false;
    int id;

    *options = (struct options){
        .host = "127.0.0.1",
        .ports = {6379},
        .port_count = 1,
        .cpu = -1,
        .connection_count = 50,
        .pipeline = 1,
        .keys = {.order = KEYS_UNIFORM,
                 .count = 1000000,
                 .theta = 0.99,
                 .scan_every = 400000,
                 .scan_length = 100000,
                 .seed = 1},
        .value_bytes_min = 100,
        .value_bytes_max = 100,
        .get_percent = 100,
        .slot_last = WIRE_SLOTS - 1,
    };
    while ((id = getopt_long(argc, argv, "", OPTIONS, NULL)) != -1) {
        if (id == '?') return wrong("unknown option");
        if (id == OPT_HELP) {
            fputs(HELP, stdout);
            return OPTIONS_HELP;
        }
        if (!take(options, id, optarg)) {
            fprintf(stderr, "kula-load: wrong value for --%s: %s\n",
                    option_name(id), optarg);
            return OPTIONS_WRONG;
        }
        has_requests = has_requests || id == OPT_REQUESTS;
        has_seconds = has_seconds || id == OPT_SECONDS;
    }
    if (optind < argc) return wrong("an argument that is no option");
    return check(options, has_requests, has_seconds);
}

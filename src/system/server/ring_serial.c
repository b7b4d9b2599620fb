#include "system/server/ring_serial.h"

#include "base/err.h"
#include "base/log_line.h"
#include "base/memory.h"
#include "base/number.h"
#include "cluster/diagnosis/finding.h"
#include "config/line.h"
#include "config/ring_file.h"
#include "node/services/settings/access.h"
#include "system/os/disk/small_file.h"
#include "system/server/wall_time.h"

#include <inttypes.h>
#include <stdio.h>

#define FILE_NAME "kula.serial"
#define KEPT_LOGINS "The node has kept its users and passwords, because its "

enum { TEXT_BYTES = 32 };

/* A missing or damaged file refuses nothing. */
static uint64_t
load(int dir_fd)
{
    char why[SMALL_FILE_WHY];
    struct buf text = {0};
    int64_t number = 0;
    bool is_ok =
        small_file_load(dir_fd, FILE_NAME, TEXT_BYTES, &text, why) == ERR_OK &&
        number_parse_int(line_trim(buf_bytes(&text)), &number) && number > 0;

    buf_deinit(&text);
    return is_ok ? (uint64_t)number : 0;
}

/* After a failure, the next reload tries again. */
static void
raise_to(struct ring_serial *serial, const struct ring_file *file)
{
    char text[TEXT_BYTES], why[SMALL_FILE_WHY];

    if (file != NULL) serial->highest = max_u64(serial->highest, file->serial);
    if (serial->dir_fd < 0 || serial->highest == serial->saved) return;
    (void)snprintf(text, sizeof(text), "%" PRIu64 "\n", serial->highest);
    if (small_file_save(serial->dir_fd, FILE_NAME, bytes_str(text), why) ==
        ERR_OK) {
        serial->saved = serial->highest;
    } else {
        log_line(LOG_LEVEL_WARNING, "cannot save " FILE_NAME ": %s", why);
    }
}

/* Return true after appending "ring file is older ...", without a stop. */
static bool
explain_if_older(const struct ring_serial *serial,
                 const struct settings *settings, struct buf *out)
{
    const struct ring_file *file = ring_file_of(settings);

    if (file == NULL || file->serial >= serial->highest) return false;
    buf_must_printf(out, "ring file ");
    ring_file_put_outdated(file->serial, serial->highest, out);
    return true;
}

void
ring_serial_init(struct ring_serial *serial, struct settings *settings,
                 int dir_fd)
{
    struct buf why = {0};

    serial->dir_fd = dir_fd;
    serial->highest = serial->saved = dir_fd >= 0 ? load(dir_fd) : 0;
    if (explain_if_older(serial, settings, &why)) {
        ring_file_set_outdated(settings);
        log_line(LOG_LEVEL_WARNING, KEPT_LOGINS "%.*s", (int)why.used,
                 why.data);
    }
    raise_to(serial, ring_file_of(settings));
    buf_deinit(&why);
}

bool
ring_serial_admits(const struct ring_serial *serial,
                   const struct settings *files, struct buf *problems)
{
    struct buf why = {0};
    bool is_older = explain_if_older(serial, files, &why);

    if (is_older)
        buf_must_printf(problems, "the %.*s\n", (int)why.used, why.data);
    buf_deinit(&why);
    return !is_older;
}

void
ring_serial_confirm(struct ring_serial *serial, const struct settings *files,
                    struct node *node)
{
    struct settings *running = node_shared(node)->settings;

    /* An equal password is no edit, but the start did not put it in force. */
    if (ring_file_is_outdated(running)) {
        char *password = settings_text(files, SETTING_REQUIREPASS);

        access_reload_password(node, bytes_str(password), wall_time_ms(node));
        mem_free(password);
    }
    raise_to(serial, ring_file_of(files));
    ring_file_confirm(running);
}

void
ring_serial_report(const struct ring_serial *serial,
                   const struct settings *running,
                   const struct diagnosis_sink *sink)
{
    struct buf why = {0};

    if (explain_if_older(serial, running, &why))
        finding_report(sink, FINDING_RING_FILE_OUTDATED, "",
                       KEPT_LOGINS "%.*s.", (int)why.used, why.data);
    buf_deinit(&why);
}

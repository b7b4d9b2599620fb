#include "node/reports/mistake_list.h"

#include "base/printable.h"
#include "redis/command/command.h"

#include <stdarg.h>
#include <stdio.h>

struct mistake *
mistake_add(struct mistakes *all, enum finding_code code, const char *format,
            ...)
{
    struct mistake *item = &all->found.items[all->found.count];
    va_list arguments;
    char text[FINDING_TEXT_BYTES];

    all->found.count += all->found.count < MISTAKES_MAX;
    *item = (struct mistake){.code = code, .peer = RING_NOBODY};
    va_start(arguments, format);
    (void)vsnprintf(text, sizeof(text), format, arguments);
    va_end(arguments);
    printable_copy(item->text, sizeof(text), bytes_str(text));
    return item;
}

void
mistake_add_remedy(struct mistake *item, const char *remedy)
{
    size_t size = strlen(item->text);

    item->summary_size = size;
    (void)snprintf(item->text + size, sizeof(item->text) - size, ". %s",
                   remedy);
}

struct mistake_label
mistake_address(const char *host, uint16_t port)
{
    struct mistake_label label;

    (void)snprintf(label.text, sizeof(label.text),
                   strchr(host, ':') != NULL ? "[%s]:%u" : "%s:%u", host, port);
    return label;
}

bool
mistake_has_ring_file(const struct mistakes *all)
{
    return !settings_is_default(worker_shared(all->worker)->settings,
                                SETTING_RING_FILE);
}

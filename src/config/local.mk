src_libkula_a_SOURCES += \
	src/config/arguments.c \
	src/config/check.c \
	src/config/check.h \
	src/config/choices.h \
	src/config/derived.h \
	src/config/directives.h \
	src/config/events.h \
	src/config/inside.h \
	src/config/line.c \
	src/config/line.h \
	src/config/load.c \
	src/config/min_replicas.c \
	src/config/min_replicas.h \
	src/config/names.c \
	src/config/policy_name.c \
	src/config/policy_name.h \
	src/config/renames.c \
	src/config/renames.h \
	src/config/rewrite.c \
	src/config/settings.c \
	src/config/settings.h \
	src/config/table.c \
	src/config/table.h \
	src/config/text_file.c \
	src/config/text_file.h \
	src/config/value.c \
	src/config/value.h

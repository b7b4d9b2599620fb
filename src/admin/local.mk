src_libkulaos_a_SOURCES += \
	src/admin/access.c \
	src/admin/access.h \
	src/admin/connections.c \
	src/admin/connections.h \
	src/admin/document.c \
	src/admin/document.h \
	src/admin/embedded.h \
	src/admin/health.c \
	src/admin/health.h \
	src/admin/history.c \
	src/admin/history.h \
	src/admin/http.c \
	src/admin/http.h \
	src/admin/metric_table.c \
	src/admin/metric_table.h \
	src/admin/prometheus.c \
	src/admin/prometheus.h \
	src/admin/recorder.c \
	src/admin/recorder.h \
	src/admin/requests.c \
	src/admin/requests.h \
	src/admin/response.c \
	src/admin/response.h \
	src/admin/routes.c \
	src/admin/routes.h \
	src/admin/transitions.c \
	src/admin/transitions.h
AM_CPPFLAGS += $(HTTP_CFLAGS)
src_kula_server_LDADD = $(KULA_LIBS) $(HTTP_LIBS)

console_files = $(sort $(wildcard $(top_srcdir)/src/admin/console/*.*))
nodist_src_libkulaos_a_SOURCES = src/admin/embedded.c
CLEANFILES += src/admin/embedded.c

src/admin/embedded.c: $(top_srcdir)/src/admin/embed $(console_files)
	$(AM_V_GEN)$(MKDIR_P) src/admin && \
	    $(top_srcdir)/src/admin/embed $(console_files) >$@.new && mv $@.new $@

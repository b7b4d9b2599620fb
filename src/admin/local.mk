AM_CPPFLAGS += $(HTTP_CFLAGS)
src_kula_server_LDADD = $(KULA_LIBS) $(HTTP_LIBS)

console_files = $(sort $(wildcard $(top_srcdir)/src/admin/console/*.*))
nodist_src_libkulaos_a_SOURCES = src/admin/embedded.c
CLEANFILES += src/admin/embedded.c

src/admin/embedded.c: $(top_srcdir)/src/admin/embed $(console_files)
	$(AM_V_GEN)$(MKDIR_P) src/admin && \
	    $(top_srcdir)/src/admin/embed $(console_files) >$@.new && mv $@.new $@

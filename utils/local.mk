# Installation of the files that automake has no rule for, and the package.

confdir = $(sysconfdir)/kula
completiondir = $(datadir)/bash-completion/completions
unit_file = $(DESTDIR)$(systemdsystemunitdir)/kula-server.service

monitoringdir = $(pkgdatadir)/monitoring
dist_monitoring_DATA = \
	utils/monitoring/alerts.yml \
	utils/monitoring/dashboard.json

# The administrator's kula.conf is never overwritten. The unit is made here,
# because `make deb` installs with other directories than the configured ones.
install-data-local:
	$(MKDIR_P) '$(DESTDIR)$(confdir)' '$(DESTDIR)$(completiondir)'
	test -e '$(DESTDIR)$(confdir)/kula.conf' || \
	    $(INSTALL_DATA) $(top_srcdir)/utils/kula.conf \
	        '$(DESTDIR)$(confdir)/kula.conf'
	$(INSTALL_DATA) $(top_srcdir)/utils/kula-server.bash-completion \
	    '$(DESTDIR)$(completiondir)/kula-server'
	$(INSTALL_DATA) $(top_srcdir)/utils/kula-ctl.bash-completion \
	    '$(DESTDIR)$(completiondir)/kula-ctl'
	test -z '$(systemdsystemunitdir)' || { \
	    $(MKDIR_P) '$(DESTDIR)$(systemdsystemunitdir)' && \
	    sed -e 's|%bindir%|$(bindir)|g' -e 's|%confdir%|$(confdir)|g' \
	        $(top_srcdir)/utils/kula-server.service.in >'$(unit_file)' && \
	    chmod 644 '$(unit_file)'; }

# kula.conf goes only if it is still the one that was installed.
uninstall-local:
	if cmp -s $(top_srcdir)/utils/kula.conf \
	    '$(DESTDIR)$(confdir)/kula.conf'; then \
	    rm -f '$(DESTDIR)$(confdir)/kula.conf'; \
	fi
	rm -f '$(DESTDIR)$(completiondir)/kula-server' \
	    '$(DESTDIR)$(completiondir)/kula-ctl'
	test -z '$(systemdsystemunitdir)' || rm -f '$(unit_file)'

deb: all
	$(top_srcdir)/utils/debian/build $(PACKAGE_VERSION)

CLEANFILES += kula_*.deb kula-dbgsym_*.deb

.PHONY: deb

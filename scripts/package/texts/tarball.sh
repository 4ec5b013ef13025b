refuse_unless_root() {
  [ "$(id -u)" = 0 ] || refuse 'this needs root: put sudo in front'
}

is_installed_by_dpkg() {
  dpkg-query --search "$home/build.json" >/dev/null 2>&1
}

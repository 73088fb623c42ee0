- name: API reference
  href: api/

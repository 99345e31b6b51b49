<?xml version="1.0" encoding="utf-8"?>
<service>
  <short>LMS Desktop</short>
  <description>LMS Desktop node: consensus, file transfer and mDNS discovery.</description>
  <port protocol="tcp" port="47400"/>
  <port protocol="tcp" port="47401"/>
  <port protocol="udp" port="5353"/>
</service>

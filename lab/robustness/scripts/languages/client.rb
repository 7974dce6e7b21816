# ruby client.rb HOST:PORT NAME, with SURFSTORE_TOKEN and SURFSTORE_CA set. Debian: ruby, ruby-xmlrpc.
require 'xmlrpc/client'

address, name = ARGV
store = XMLRPC::Client.new2("https://#{address}/RPC2")
store.user = 'ruby'
store.password = ENV.fetch('SURFSTORE_TOKEN')
store.http.ca_file = ENV.fetch('SURFSTORE_CA')

store.call('surfstore.updatefile', name, 1, ['h'])
puts store.call('surfstore.getfileinfomap')[name][0]

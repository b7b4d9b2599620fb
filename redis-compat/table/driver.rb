# redis-rb in the table of clients. See ../README.
require 'json'
require 'redis-clustering'

def say(*words)
  $stdout.syswrite("#{JSON.generate(words)}\n")
end

def connect
  mode, *seeds = ARGV
  nodes = seeds.map { |seed| seed.split(':') }.map { |host, port| { host: host, port: port.to_i } }
  return Redis.new(name: 'mymaster', sentinels: nodes) if mode == 'sentinel'

  Redis::Cluster.new(nodes: nodes, replica: mode == 'replicas')
end

# Subscribing blocks, and the application must repeat it when it ends.
def listen(verb, channel)
  loop do
    connect.public_send(verb, channel) do |on|
      on.public_send(verb.sub(/subscribe$/, 'message')) { |_, text| say('message', text) }
    end
  rescue StandardError => e
    warn e.inspect
    sleep 0.5
  end
end

def run(client, verb, *words)
  key = words.first
  case verb
  when 'version' then Redis::VERSION
  when 'pipeline' then client.pipelined { |batch| [batch.incr(key), batch.get(key)] }
  when 'multi' then client.multi { |batch| [batch.incr(key), batch.get(key)] }
  when 'script' then client.eval("return redis.call('GET', KEYS[1])", keys: [key])
  when 'scan' then client.scan_each(match: key, count: 100).to_a
  when 'subscribe', 'ssubscribe' then Thread.new { listen(verb, key) }.alive?
  else client.public_send(verb, *words)
  end
end

client = connect
$stdin.each_line do |line|
  id, *words = line.split
  say(id, run(client, *words))
rescue StandardError => e
  say(id, nil, e.inspect)
end

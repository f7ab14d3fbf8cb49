# Eight ActiveRecord clients race for the same rows and never retry. The arguments are the number of rounds and the
# servers' URLs. Each error is printed as a line.
require 'active_record'

CLIENTS = 8
rounds, *urls = ARGV

class Account < ActiveRecord::Base
  has_many :entries
  self.ignored_columns = ['note'] # with SELECT *, a new column fails prepared statements in PostgreSQL too
end

class Entry < ActiveRecord::Base
  belongs_to :account, counter_cache: :n
end

IDIOMS = {
  create_or_find: ->(name) { Account.create_or_find_by!(name: name) },
  insert_all: ->(name) { Account.transaction { Account.insert_all(%w[x y z].map { |suffix| { name: name + suffix } }) } },
  upsert: lambda do |name|
    Account.transaction { Account.upsert_all(%w[x y z].map { |suffix| { name: name + suffix, n: 1 } }, unique_by: :name) }
  end,
  counter_cache: ->(_) { Account.find_by!(name: 'a').entries.create! },
  with_lock: ->(_) { Account.find_by!(name: 'b').then { |account| account.with_lock { account.entries.create! } } },
  lock_in_order: ->(_) { Account.transaction { Account.where(name: %w[a b]).order(:name).lock.each { |account| account.entries.create! } } }
}.freeze

# Without the lock, PostgreSQL cannot describe an index that a migration drops at the same time.
def cache_indexes
  Account.transaction do
    Account.connection.execute('LOCK accounts IN ACCESS SHARE MODE')
    Account.connection.schema_cache.indexes('accounts')
  end
end

together = Concurrent::CyclicBarrier.new(CLIENTS)
threads = urls.cycle.first(CLIENTS).map do |url|
  Thread.new do
    ActiveRecord::Base.connection_handler = ActiveRecord::ConnectionAdapters::ConnectionHandler.new
    ActiveRecord::Base.establish_connection(url)
    cache_indexes
    rounds.to_i.times do |number|
      IDIOMS.each do |name, idiom|
        together.wait
        idiom.call("#{name} #{number}")
      rescue StandardError => e
        puts "#{name} #{e.class} #{e.message.inspect}"
      end
    end
  end
end
threads.each(&:join)

# A help desk in ActiveRecord, without foreign keys. A default scope restricts each model to the current account, as the gem
# acts_as_tenant does. See scriptApplication for the protocol.
require 'active_record'
require 'json'

UPGRADED = ENV['APP_VERSION'] == '2'
ActiveRecord::Base.establish_connection(adapter: 'postgresql')
ActiveRecord::Migration.verbose = false

class Install < ActiveRecord::Migration[6.1]
  def change
    create_table(:accounts) do |t|
      t.string :subdomain, null: false, index: { unique: true }
      t.timestamps
    end
    create_table(:users) do |t|
      t.references :account, null: false
      t.string :email, null: false, index: { unique: true }
      t.datetime :last_seen_at
    end
    create_table(:customers) do |t|
      t.references :account, null: false
      t.string :email, null: false
      t.string :fax
      t.index %i[account_id email], unique: true
    end
    create_table(:tickets) do |t|
      t.references :account, :customer, null: false
      t.references :user
      t.string :subject
      t.string :status, null: false, default: 'open'
      t.integer :messages_count, :lock_version, null: false, default: 0
      t.timestamps
    end
    create_table(:messages) do |t|
      t.references :account, :ticket, null: false
      t.references :author, polymorphic: true
      t.text :body
      t.timestamps
    end
    create_table(:reminders) do |t|
      t.references :account, :ticket, null: false
      t.datetime :due_at
    end
  end
end

class Upgrade < ActiveRecord::Migration[6.1]
  def change
    add_column :tickets, :priority, :integer, null: false, default: 3
    remove_column :customers, :fax
    rename_column :messages, :body, :content
    change_column_null :tickets, :subject, false, '(none)'
    change_column_null :tickets, :customer_id, true
    change_column :tickets, :messages_count, :bigint
    add_index :tickets, %i[account_id status updated_at]
    create_table(:ratings) do |t|
      t.references :account, :ticket, null: false, foreign_key: true
      t.integer :stars
    end
  end
end

class Account < ActiveRecord::Base
  cattr_accessor :current
end

class TenantRecord < ActiveRecord::Base
  self.abstract_class = true
  belongs_to :account
  default_scope { where(account_id: Account.current.id) }
end

class User < TenantRecord
  validates :email, uniqueness: true
end

class Customer < TenantRecord
  has_many :tickets
  has_many :messages, through: :tickets
  validates :email, uniqueness: { scope: :account_id }
end

class Ticket < TenantRecord
  belongs_to :customer
  belongs_to :user
  has_many :messages
  has_many :reminders
  has_many :ratings
end

class Message < TenantRecord
  belongs_to :ticket, counter_cache: true, touch: true
  belongs_to :author, polymorphic: true
  alias_attribute :body, :content if UPGRADED
end

class Reminder < TenantRecord; end
class Rating < TenantRecord; end

class Controller
  def initialize(browser)
    @browser = browser
    return unless browser[:user]

    Account.current = Account.find_by!(subdomain: subdomain)
    @user = User.find(browser[:user])
  end

  def migrate
    ActiveRecord::Base.transaction { (UPGRADED ? Upgrade : Install).migrate(:up) }
  end

  def sign_up
    Account.transaction do
      Account.current = Account.create!(subdomain: subdomain)
      @browser.update(user: User.create!(email: "ada@#{subdomain}.example").id, tickets: 0)
    end
  end

  def inbox
    @user.touch(:last_seen_at)
    same Ticket.count, @browser[:tickets]
    Ticket.includes(:customer, :user).order(updated_at: :desc).limit(20).each { |t| same t.user, @user }
  end

  def open_ticket
    from = Customer.find_or_create_by!(email: "customer#{@browser[:tickets] % 5}@example.org")
    Ticket.transaction do
      opened = from.tickets.create!(subject: 'Help')
      opened.messages.create!(author: from, body: 'It does not work.')
      @browser.update(ticket: opened.id, customer: from.id, tickets: @browser[:tickets] + 1)
    end
  end

  def ticket
    same current_ticket.customer.id, @browser[:customer]
    same current_ticket.messages.includes(:author).order(:created_at).filter_map(&:author).size, current_ticket.messages_count
  end

  def assign
    current_ticket.with_lock do
      current_ticket.update!(user: @user)
      current_ticket.reminders.create!(due_at: Time.now + 3600)
    end
  end

  def reply
    current_ticket.messages.create!(author: @user, body: 'Please restart it.')
  end

  def customer
    found = Customer.find(@browser[:customer])
    same found.messages.count, 2 * found.tickets.to_a.size
  end

  def resolve
    Ticket.transaction do
      current_ticket.update!(status: 'resolved')
      same current_ticket.reminders.destroy_all.size, 1
    end
    current_ticket.ratings.create!(stars: 5) if UPGRADED
  end

  def report
    same Ticket.group(:status).count, { 'resolved' => @browser[:tickets] }
    same Ticket.joins(:user).group('users.email').count, { @user.email => @browser[:tickets] }
  end

  private

  def subdomain = "account#{@browser[:tenant]}"
  def current_ticket = @current_ticket ||= Ticket.find(@browser[:ticket])

  def same(got, want)
    raise "#{got.inspect}, want #{want.inspect}" unless got == want
  end
end

$stdout.sync = true
$stdin.each_line do |line|
  action, state = line.split(' ', 2)
  browser = JSON.parse(state, symbolize_names: true)
  Controller.new(browser).public_send(action)
  puts JSON.generate(browser)
end

# ActiveRecord, as Rails has it: migrations, relations, transactions in transactions, the schema's dump.
require 'active_record'
require 'stringio'

def same(got, want)
  abort "#{got.inspect}, want #{want.inspect}, #{caller(1, 1)}" unless got == want
end

ActiveRecord::Base.establish_connection(adapter: 'postgresql')
ActiveRecord::Schema.verbose = false

class Author < ActiveRecord::Base
  has_many :books, dependent: :destroy
end

class Book < ActiveRecord::Base
  belongs_to :author
  enum kind: { novel: 0, essay: 1 }
end

ActiveRecord::Schema.define do
  drop_table :books, if_exists: true
  drop_table :authors, if_exists: true
  create_table(:authors) do |t|
    t.string :email, null: false, index: { unique: true }
    t.jsonb :prefs, default: {}
    t.string :tags, array: true, default: []
    t.timestamps
  end
  create_table(:books) do |t|
    t.references :author, null: false, foreign_key: true
    t.string :title
    t.integer :kind, default: 0
    t.decimal :price, precision: 8, scale: 2
    t.date :published
    t.binary :raw
    t.inet :ip
  end
  add_column :books, :stock, :integer, default: 0, null: false
  add_index :books, %i[title kind], where: 'stock > 0', name: 'books_in_stock'
  rename_column :books, :stock, :remaining
  change_column :books, :title, :text
  change_column_null :books, :title, false
  add_check_constraint :books, 'price >= 0', name: 'price_ok'
end

ada = Author.create!(email: 'ada@example.org', prefs: { lang: 'en' }, tags: %w[x y])
3.times { |i| ada.books.create!(title: "t#{i}", price: i + 0.5, published: Date.new(2020, 1, i + 1), raw: "\0\1", ip: '10.0.0.1') }
same ada.books.order(:title).pluck(:title, :price), [['t0', 0.5], ['t1', 1.5], ['t2', 2.5]]
same Book.joins(:author).where(authors: { email: ada.email }).count, 3
same Author.includes(:books).first.books.size, 3
same Author.where("'x' = ANY (tags) AND prefs->>'lang' = 'en'").count, 1
same [Book.group(:kind).count, Book.sum(:price)], [{ 'novel' => 3 }, 4.5]
begin
  Author.create!(email: ada.email)
  abort 'a duplicate was taken'
rescue ActiveRecord::RecordNotUnique
end
Author.transaction do
  book = Book.lock.order(:id).first
  book.update!(remaining: 5)
  Author.transaction(requires_new: true) do
    book.update!(remaining: 9)
    raise ActiveRecord::Rollback
  end
  same Book.find(book.id).remaining, 5
end
Book.upsert_all([{ id: Book.first.id, title: 'again', author_id: ada.id }], unique_by: :id)
same Book.find_each(batch_size: 2).map(&:title).sort, %w[again t1 t2]

conn = ActiveRecord::Base.connection
same conn.indexes(:books).map(&:name).sort, %w[books_in_stock index_books_on_author_id]
same conn.foreign_keys(:books).map(&:column), ['author_id']
same conn.check_constraints(:books).map(&:name), ['price_ok']
same [conn.get_advisory_lock(5), conn.release_advisory_lock(5)], [true, true]
dump = StringIO.new
ActiveRecord::SchemaDumper.ignore_tables = [/^(?!authors|books)/]
ActiveRecord::SchemaDumper.dump(conn, dump)
same dump.string.scan(/create_table "(\w+)"/).flatten & %w[authors books], %w[authors books]
same dump.string.include?('add_foreign_key "books", "authors"'), true
ada.destroy
same Book.count, 0
puts 'ok'

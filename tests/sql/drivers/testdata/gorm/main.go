// GORM: migrates, migrates again by what the catalog says, writes and reads. Prints "ok" at the end.
package main

import (
	"errors"
	"fmt"
	"log"
	"time"

	"gorm.io/driver/postgres"
	"gorm.io/gorm"
	"gorm.io/gorm/clause"
	"gorm.io/gorm/logger"
)

type GormAuthor struct {
	gorm.Model
	Name  string `gorm:"size:20;uniqueIndex;not null;comment:as printed"`
	Books []GormBook
}

type GormBook struct {
	ID           uint
	GormAuthorID uint
	Title        string `gorm:"size:10;default:none;check:title <> ''"`
	Pages        int32
}

// laterBook is a later version of GormBook.
type laterBook struct {
	ID      uint
	Title   string `gorm:"size:50;default:none"`
	Pages   int64  `gorm:"index"`
	Printed time.Time
}

func (laterBook) TableName() string { return "gorm_books" }

func must(err error) {
	if err != nil {
		log.Panic(err)
	}
}

func same(got any, want string) {
	if fmt.Sprint(got) != want {
		log.Panicf("%v, want %s", got, want)
	}
}

func main() {
	db, err := gorm.Open(postgres.Open(""), &gorm.Config{TranslateError: true, Logger: logger.Discard})
	must(err)
	for range 2 {
		must(db.AutoMigrate(&GormAuthor{}, &GormBook{}))
	}
	must(db.Create(&GormAuthor{Name: "ada", Books: []GormBook{{Title: "notes", Pages: 60}, {Pages: 1}}}).Error)
	same(errors.Is(db.Create(&GormAuthor{Name: "ada"}).Error, gorm.ErrDuplicatedKey), "true")
	must(db.Clauses(clause.OnConflict{UpdateAll: true}).Create(&GormBook{ID: 2, GormAuthorID: 1, Title: "letters", Pages: 2}).Error)
	var ada GormAuthor
	must(db.Preload("Books", func(db *gorm.DB) *gorm.DB { return db.Order("id") }).First(&ada, "name = ?", "ada").Error)
	same(ada.Books, "[{1 1 notes 60} {2 1 letters 2}]")

	must(db.Transaction(func(tx *gorm.DB) error { return tx.AutoMigrate(&laterBook{}) }))
	m := db.Migrator()
	columns, err := m.ColumnTypes(&laterBook{})
	must(err)
	types := map[string]string{}
	for _, c := range columns {
		types[c.Name()], _ = c.ColumnType()
	}
	same(types, "map[gorm_author_id:bigint id:bigint pages:bigint printed:timestamp with time zone title:character varying(50)]")
	same([]bool{m.HasIndex(&laterBook{}, "Pages"), m.HasConstraint(&GormAuthor{}, "Books")}, "[true true]")
	_, err = m.GetIndexes(&GormAuthor{})
	must(err)
	must(m.DropTable(&GormBook{}, &GormAuthor{}))
	fmt.Println("ok")
}

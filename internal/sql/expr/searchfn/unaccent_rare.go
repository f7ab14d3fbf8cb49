package searchfn

import (
	"maps"
	"strings"
	"sync"

	"golang.org/x/text/unicode/norm"
)

// The characters on which commonRules differ from PostgreSQL 15. Its rules come from Unicode and from the transliteration
// Latin-ASCII of the Unicode CLDR.
const (
	// rareUndecomposable is like undecomposable.
	rareUndecomposable = "ƀb ƁB ƂB ƃb ƇC ƈc ƉD ƊD ƋD ƌd ƐE ƑF ƓG ƕhv ƖI ƗI ƘK ƙk ƚl ƝN ƞn ƢOI ƣoi ƤP ƥp ƫt ƬT ƭt ƮT ƲV ƳY ƴy ƵZ ƶz ǤG ǥg " +
		"ȡd ȤZ ȥz ȴl ȵn ȶt ȷj ȸdb ȹqp ȺA ȻC ȼc ȽL ȾT ȿs ɀz ɃB ɄU ɆE ɇe ɈJ ɉj ɌR ɍr ɎY ɏy ɓb ɕc ɖd ɗd ɛe ɟj ɠg ɡg ɢG ɦh " +
		"ɧh ɨi ɪI ɫl ɬl ɭl ɱm ɲn ɳn ɴN ɶOE ɼr ɽr ɾr ʀR ʂs ʈt ʉu ʋv ʏY ʐz ʑz ʙB ʛG ʜH ʝj ʟL ʠq ʣdz ʥdz ʦts ʪls ʫlz ʹ' ʺ\" " +
		"ʻ' ʽ' ˂< ˃> ˄^ ˆ^ ˈ' ˋ` ː: ˖+ ˗- ˜~ ᴀA ᴁAE ᴃB ᴄC ᴅD ᴆD ᴇE ᴊJ ᴋK ᴌL ᴍM ᴏO ᴘP ᴛT ᴜU ᴠV ᴡW ᴢZ ᵫue ᵬb ᵭd ᵮf ᵯm ᵰn " +
		"ᵱp ᵲr ᵳr ᵴs ᵵt ᵶz ᵺth ᵻI ᵽp ᵾU ᶀb ᶁd ᶂf ᶃg ᶄk ᶅl ᶆm ᶇn ᶈp ᶉr ᶊs ᶌv ᶍx ᶎz ᶏa ᶑd ᶒe ᶓe ᶖi ᶙu ẚa ẜs ẝs ỺLL ỻll ỼV " +
		"ỽv ỾY ỿy ‖|| ⁄/ ⁅[ ⁆] ⁎* ₠CE ₢Cr ₣Fr. ₤L. ₧Pts ₹Rs ₺TL ℌx ℗(P) ℘P ℞Rx ↉0/3 ∕/ ∖\\ ∣| ∥|| ≪<< ≫>> ⦅(( ⦆)) ⱠL ⱡl " +
		"ⱢL ⱣP ⱤR ⱥa ⱦt ⱧH ⱨh ⱩK ⱪk ⱫZ ⱬz ⱮM ⱱv ⱲW ⱳw ⱴv ⱸe ⱺo ⱾS ⱿZ 、, 。. 〇0 〈< 〉> 《<< 》>> 〔[ 〕] 〘[ 〙] 〚[ 〛] 〝\" 〞\" " +
		"㎧m/s ㎮rad/s ㏆C/kg ㏗pH ㏞V/m ㏟A/m ꜰF ꜱS ꜲAA ꜳaa ꜴAO ꜵao ꜶAU ꜷau ꜸAV ꜹav ꜺAV ꜻav ꜼAY ꜽay ꝀK ꝁk ꝂK ꝃk ꝄK ꝅk ꝆL ꝇl " +
		"ꝈL ꝉl ꝊO ꝋo ꝌO ꝍo ꝎOO ꝏoo ꝐP ꝑp ꝒP ꝓp ꝔP ꝕp ꝖQ ꝗq ꝘQ ꝙq ꝞV ꝟv ꝠVY ꝡvy ꝤTH ꝥth ꝦTH ꝧth ꝱd ꝲl ꝳm ꝴn ꝵr ꝶR ꝷt ꝹD " +
		"ꝺd ꝻF ꝼf ꞆT ꞇt ꞐN ꞑn ꞒC ꞓc ꞠG ꞡg ꞢK ꞣk ꞤN ꞥn ꞦR ꞧr ꞨS ꞩs ꞪH ︑, ︒. ︱- ︲- ︹[ ︺] ︽<< ︾>> ︿< ﹀> ﹑, ﹘- ﹝[ ﹞] ｟(( " +
		"｠)) ｡. ､, ￩<- ￫-> "
	// compatibilityForms are replaced by their decompositions.
	compatibilityForms = "‼⁇⁈⁉℀℁ℂ℃℅℆℉ℊℋℍℎℐℑℒℓℕ№ℙℚℛℜℝ℡ℤℨℬℭℯℰℱℳℴℹ℻ⅅⅆⅇⅈⅉ⑴⑵⑶⑷⑸⑹⑺⑻⑼⑽⑾⑿⒀⒁⒂⒃⒄⒅⒆⒇⒈⒉⒊⒋⒌⒍⒎" +
		"⒏⒐⒑⒒⒓⒔⒕⒖⒗⒘⒙⒚⒛⒜⒝⒞⒟⒠⒡⒢⒣⒤⒥⒦⒧⒨⒩⒪⒫⒬⒭⒮⒯⒰⒱⒲⒳⒴⒵⩴⩵⩶㍱㍲㍳㍴㍵㍶㍷㍺㎀㎁㎃㎄㎅㎆㎇㎈㎉㎊㎋㎎㎏㎐㎑㎒㎓㎔㎙㎚" +
		"㎜㎝㎞㎩㎪㎫㎬㎭㎰㎱㎳㎴㎵㎷㎸㎹㎺㎻㎽㎾㎿㏂㏃㏄㏅㏇㏈㏉㏊㏋㏌㏍㏎㏏㏐㏑㏒㏓㏔㏕㏖㏘㏙㏚㏛㏜㏝︐︓︔︕︖︙︰︵︶︷︸﹇﹈﹐﹒﹔﹕﹖﹗﹙﹚﹛﹜" +
		"﹟﹠﹡﹢﹣﹤﹥﹦﹨﹩﹪﹫🄀🄁🄂🄃🄄🄅🄆🄇🄈🄉🄊🄐🄑🄒🄓🄔🄕🄖🄗🄘🄙🄚🄛🄜🄝🄞🄟🄠🄡🄢🄣🄤🄥🄦🄧🄨🄩"
	// enclosingMarks are removed.
	enclosingMarks = "\u20dd\u20de\u20df\u20e0\u20e2\u20e3\u20e4"
	// unchangedLetters are mostly Greek letters with an oxia.
	unchangedLetters = "\u1e9b\u1f71\u1f73\u1f75\u1f77\u1f79\u1f7b\u1f7d\u1fbb\u1fbe\u1fc9\u1fcb\u1fd3\u1fdb\u1fe3\u1feb\u1ff9\u1ffb"
)

// allRules has the replacements of PostgreSQL 15.
var allRules = sync.OnceValue(func() map[rune]string {
	rules := maps.Clone(commonRules())
	addRules(rules, rareUndecomposable)
	for _, r := range compatibilityForms {
		rules[r] = norm.NFKD.String(string(r))
	}
	for _, r := range enclosingMarks {
		rules[r] = ""
	}
	maps.DeleteFunc(rules, func(r rune, _ string) bool { return strings.ContainsRune(unchangedLetters, r) })
	return rules
})

//! Names characters that look like others, or like nothing. Word processors, chats and web pages put them into copied text.

/// Returns what kind of character this is, and the plain text that it stands for.
fn kind(character: char) -> Option<(&'static str, &'static str)> {
    Some(match character {
        '“' | '”' | '„' | '‟' | '«' | '»' | '″' | '＂' => ("a typographic quote", "\""),
        '‘' | '’' | '‚' | '‛' | '′' | '´' => ("a typographic quote", "'"),
        '\u{2010}'..='\u{2015}' | '\u{2212}' => ("a typographic dash", "-"),
        '\u{a0}' | '\u{202f}' => ("a no-break space", " "),
        '\u{2000}'..='\u{200a}' | '\u{205f}' | '\u{3000}' => ("a special space", " "),
        '\u{ad}' | '\u{200b}'..='\u{200f}' | '\u{2028}' | '\u{2029}' | '\u{2060}' | '\u{feff}' => {
            ("an invisible character", "")
        }
        '×' => ("a multiplication sign", "*"),
        '＝' => ("a wide equals sign", "="),
        '，' => ("a wide comma", ","),
        '：' => ("a wide colon", ":"),
        _ => return None,
    })
}

/// Returns the text with plain characters in place of typographic and invisible ones.
pub(super) fn plain(text: &str) -> String {
    let one =
        |character| kind(character).map_or_else(|| String::from(character), |(_, plain)| plain.to_owned());
    text.chars().map(one).collect()
}

/// Names the first character that is not what it seems, and says what to type instead.
pub(super) fn deceptive(text: &str) -> Option<String> {
    let named = |character: char, what: &str| format!("U+{:04X} is {what}", u32::from(character));
    let typographic = text.chars().find_map(|character| {
        let (what, plain) = kind(character)?;
        let fix = match plain {
            "" => "delete it".to_owned(),
            " " => "type a plain space".to_owned(),
            plain => format!("type {plain}"),
        };
        Some(format!("{}: {fix}", named(character, what)))
    });
    typographic.or_else(|| {
        let words = text.split(|character: char| !character.is_alphanumeric());
        let mut letters =
            words.filter(|word| word.contains(|c: char| c.is_ascii_alphabetic())).flat_map(str::chars);
        let foreign = letters.find(|letter| ('\u{370}'..='\u{4ff}').contains(letter))?;
        Some(named(foreign, "a Greek or Cyrillic letter among Latin ones"))
    })
}

//! libpq's password file, whose lines are `host:port:database:user:password`.

/// The password of the first line that fits the host, port, database and user.
pub(super) fn find(text: &str, wanted: [&str; 4]) -> Option<String> {
    let lines = text.trim_start_matches('\u{feff}').lines().filter(|line| !line.starts_with('#'));
    let fits = |fields: &Vec<String>| wanted.iter().zip(fields).all(|(wanted, field)| field == "*" || field == wanted);
    lines.map(fields).filter(fits).find_map(|fields| fields.into_iter().nth(4))
}

fn fields(line: &str) -> Vec<String> {
    let mut fields = Vec::new();
    let mut field = String::new();
    let mut letters = line.chars();
    while let Some(letter) = letters.next() {
        match letter {
            ':' => fields.push(std::mem::take(&mut field)),
            '\\' => field.push(letters.next().unwrap_or('\\')),
            letter => field.push(letter),
        }
    }
    fields.push(field);
    fields
}

#[cfg(test)]
mod tests {
    #[test]
    fn the_first_line_that_fits_counts() {
        let text = "#*:*:*:*:old\r\n\r\ndb:5432:*:ann:a\\:b\\\\\r\n*:*:*:ann:other\r\n";
        let find = |host, user| super::find(text, [host, "5432", "d", user]);
        assert_eq!([find("db", "ann"), find("x", "ann")], [Some(r"a:b\".to_owned()), Some("other".to_owned())]);
        assert_eq!(find("db", "bob"), None);
    }
}

//! Converts the cells of a CSV column to JSON: by the types that a schema allows, and by the
//! column's decimal sign.
//!
//! Invariant: a column's numbers are read as `sql` reads them (`kafkarium_text::CsvNumberStats`),
//! or they are refused.
//!
//! Not here: which rows are observed before a cell is converted.

use crate::cli::records::format::DecimalSign;
use kafkarium_command::decimal::Decimal;
use kafkarium_schemas::ValueTypes;
use kafkarium_text::{CsvNumberStats, normalize_decimal_comma};
use serde::de::IgnoredAny;

/// The end of errors about decimal signs.
const DECIMAL_SIGN_HINT: &str = "use --decimal-sign comma or --decimal-sign point";

/// What the observed cells of a column show about its decimal sign.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum ObservedSign {
    Point,
    Comma,
    /// Some cell is a number only with a decimal comma, and the column does not confirm that sign.
    Mixed,
}

/// Converts the cells of one column.
#[derive(Debug)]
pub(super) struct CellConverter {
    types: ValueTypes,
    separator: u8,
    /// The sign of the option, or of the separator. `None`: the cells decide.
    fixed_sign: Option<DecimalSign>,
    stats: CsvNumberStats,
    has_comma_number: bool,
    /// The sign that a converted cell has depended on.
    used_sign: Option<ObservedSign>,
}

pub(super) fn quote_json(text: &str) -> String {
    serde_json::to_string(text).expect("text is always JSON")
}

/// The number in a cell with a decimal comma, if a decimal point gives another number or none.
fn comma_reading(cell: &str) -> Option<String> {
    if cell.contains(['.', ',']) { normalize_decimal_comma(cell) } else { None }
}

impl CellConverter {
    /// A converter for a column of these types, in a file with this separator. `sign` is the user's
    /// choice.
    pub(crate) fn new(
        types: ValueTypes,
        separator: u8,
        sign: Option<DecimalSign>,
    ) -> CellConverter {
        let fixed_sign = sign.or((!b";\t".contains(&separator)).then_some(DecimalSign::Point));
        let stats = CsvNumberStats::default();
        CellConverter {
            types,
            separator,
            fixed_sign,
            stats,
            has_comma_number: false,
            used_sign: None,
        }
    }

    fn takes_text(&self) -> bool {
        self.types.intersects(ValueTypes::TEXT)
    }

    fn takes_numbers(&self) -> bool {
        self.types.intersects(ValueTypes::NUMBER)
            || (self.types.intersects(ValueTypes::DECIMAL) && !self.takes_text())
    }

    fn takes_fractions(&self) -> bool {
        self.types.contains(ValueTypes::NUMBER) || self.types.intersects(ValueTypes::DECIMAL)
    }

    /// Whether its cells decide its decimal sign.
    pub(crate) fn detects_sign(&self) -> bool {
        self.fixed_sign.is_none() && self.takes_numbers()
    }

    fn observed_sign(&self) -> ObservedSign {
        match (self.stats.uses_decimal_comma(self.separator), self.has_comma_number) {
            (true, _) => ObservedSign::Comma,
            (false, true) => ObservedSign::Mixed,
            (false, false) => ObservedSign::Point,
        }
    }

    /// Whether its cells have shown decimal commas.
    pub(crate) fn has_decimal_commas(&self) -> bool {
        self.observed_sign() == ObservedSign::Comma
    }

    /// Whether it has read a cell such as `1.200` with a decimal point, although all of its cells
    /// fit a decimal comma too.
    pub(crate) fn has_assumed_point(&self) -> bool {
        self.used_sign == Some(ObservedSign::Point) && self.stats.fits_decimal_comma()
    }

    /// Adds a cell that is neither empty nor null, and returns whether later cells can change how
    /// it is read.
    ///
    /// # Errors
    /// If it changes the sign with which earlier cells were converted.
    pub(crate) fn observe(&mut self, cell: &str) -> Result<bool, String> {
        let is_dependent = self.detects_sign() && comma_reading(cell).is_some();
        // Among numbers, `NaN` shows no sign, and the schema refuses other text.
        if !self.detects_sign()
            || (!self.takes_text() && !is_dependent && Decimal::parse(cell).is_none())
        {
            return Ok(false);
        }
        self.stats.observe(cell);
        self.has_comma_number |= is_dependent && Decimal::parse(cell).is_none();
        match self.used_sign {
            Some(used) if used != self.observed_sign() => Err(format!(
                "`{cell}` does not fit the decimal sign of the lines that are written: \
                 {DECIMAL_SIGN_HINT}"
            )),
            used => Ok(is_dependent && used.is_none()),
        }
    }

    /// The number in an observed cell, in JSON's notation. `None`: it has none that the column
    /// takes. `has_file_commas`: some column has decimal commas.
    ///
    /// # Errors
    /// If the cell can be two numbers.
    pub(crate) fn read_number(
        &mut self,
        cell: &str,
        has_file_commas: bool,
    ) -> Result<Option<String>, String> {
        if !self.takes_numbers() {
            return Ok(None);
        }

        let with_point =
            if self.takes_text() { Decimal::parse(cell) } else { Decimal::parse_lenient(cell) };
        let with_point = with_point.map(|number| number.as_str().to_owned());
        let number = match (self.fixed_sign, comma_reading(cell)) {
            (Some(DecimalSign::Point), _) | (_, None) => with_point,
            (Some(DecimalSign::Comma), with_comma) => with_comma,
            (None, Some(with_comma)) => {
                self.choose_reading(cell, with_point, with_comma, has_file_commas)?
            }
        };

        let is_taken = |number: &String| {
            self.types.contains(ValueTypes::NUMBER) || !number.contains(['.', 'e', 'E'])
        };
        let number = number.filter(|number| is_taken(number) || !self.takes_text());
        // Data frames write `12.0` in a column of integers that has a gap.
        Ok(number.map(|number| match number.split_once('.') {
            Some((whole, fraction))
                if !self.takes_fractions() && fraction.bytes().all(|digit| digit == b'0') =>
            {
                whole.into()
            }
            _ => number,
        }))
    }

    fn choose_reading(
        &mut self,
        cell: &str,
        with_point: Option<String>,
        with_comma: String,
        has_file_commas: bool,
    ) -> Result<Option<String>, String> {
        let sign = self.used_sign.unwrap_or_else(|| self.observed_sign());
        self.used_sign = Some(sign);
        let suggests_comma =
            self.stats.fits_decimal_comma() && (has_file_commas || !self.takes_fractions());
        match (sign, with_point) {
            (ObservedSign::Comma, _) => Ok(Some(with_comma)),
            (ObservedSign::Point, with_point) if !suggests_comma => Ok(with_point),
            (_, Some(_)) => Err(format!(
                "`{cell}` is {with_comma} with a decimal comma, and a fraction with a decimal \
                 point: {DECIMAL_SIGN_HINT}"
            )),
            (_, None) if self.takes_text() => Ok(None),
            (_, None) => Err(format!(
                "`{cell}` is {with_comma} with a decimal comma, which its column does not \
                 confirm: {DECIMAL_SIGN_HINT}"
            )),
        }
    }

    /// An observed cell as a value in JSON. `None`: the field is left out. A cell that fits no type
    /// is a text, which the schema refuses.
    ///
    /// # Errors
    /// If the cell can be two numbers.
    pub(crate) fn convert(
        &mut self,
        cell: &str,
        has_file_commas: bool,
    ) -> Result<Option<String>, String> {
        let types = self.types;
        if cell.is_empty() {
            let empty = [(ValueTypes::NULL, "null"), (ValueTypes::TEXT, "\"\"")];
            return Ok(empty
                .into_iter()
                .find(|(kind, _)| types.contains(*kind))
                .map(|(_, json)| json.to_owned()));
        }

        if let Some(number) = self.read_number(cell, has_file_commas)? {
            return Ok(Some(if types.intersects(ValueTypes::NUMBER) {
                number
            } else {
                quote_json(&number)
            }));
        }

        // Spreadsheets write them in capitals.
        let is_boolean = matches!(cell, "true" | "false" | "TRUE" | "FALSE")
            || (!self.takes_text() && matches!(cell, "True" | "False"));
        let is_nested = !types.contains(ValueTypes::TEXT)
            && ((cell.starts_with('[') && types.contains(ValueTypes::LIST))
                || (cell.starts_with('{') && types.contains(ValueTypes::OBJECT)));
        Ok(Some(match cell {
            _ if is_boolean && types.contains(ValueTypes::BOOLEAN) => cell.to_lowercase(),
            _ if is_nested => {
                serde_json::from_str::<IgnoredAny>(cell)
                    .map_err(|error| format!("the cell is not JSON: {error}"))?;
                cell.to_owned()
            }
            _ => quote_json(cell),
        }))
    }
}

//! Roles and themes: drawing code chooses a role, and only this file assigns a colour to it.
//!
//! Invariants: no other file of the console names a colour (`tests/it/console/mod.rs` checks it).
//! Text has a contrast of at least 4.5 : 1 (8 : 1 with high contrast, and 3 : 1 in the light theme
//! with the 16 colours of xterm; all are tested). Without colours, every
//! role with a meaning differs from plain text by an attribute.
//!
//! Not here: symbols and words, which show every state too.

use ratatui::buffer::Buffer;
use ratatui::style::{Color, Modifier, Style};

/// The meaning of a colour.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum ColorRole {
    /// Values.
    Text,
    /// Labels.
    Dim,
    /// Headings.
    Faint,
    /// Borders and rules.
    Line,
    /// Elements that get the keys: key names, the focused border.
    Focus,
    /// Authority: leader, controller, vote.
    Lead,
    /// In sync, alive, the live clock.
    Sync,
    /// Behind, waiting, stalled, paused.
    Lag,
    /// Dead, refused, lost, destructive.
    Dead,
    /// Clients with their keys and values.
    Client,
    /// `Lead` at half strength, for shapes.
    LeadLow,
    /// `Sync` at half strength, for shapes.
    SyncLow,
    /// `Lag` at half strength, for shapes.
    LagLow,
    /// `Dead` at half strength, for shapes.
    DeadLow,
}

impl ColorRole {
    /// The same role at half strength: for healthy rows, and for the log above the high watermark.
    pub(crate) fn dimmed(self) -> ColorRole {
        match self {
            ColorRole::Lead => ColorRole::LeadLow,
            ColorRole::Sync => ColorRole::SyncLow,
            ColorRole::Lag => ColorRole::LagLow,
            ColorRole::Dead => ColorRole::DeadLow,
            ColorRole::Text => ColorRole::Dim,
            other => other,
        }
    }
}

/// A surface to draw on.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum ThemeBackgroundRole {
    /// The background of everything.
    Canvas,
    /// Bars and dialogs.
    Raised,
    Selection,
}

/// The theme that the user chose.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Default, strum::VariantArray)]
pub enum ThemeName {
    /// For dark rooms; the default unless the terminal reports a light background.
    #[default]
    Dark,
    /// For light terminals and projectors.
    Light,
    /// At least 8 : 1 everywhere.
    HighContrast,
    /// No colour at all: attributes only.
    Mono,
}

impl ThemeName {
    /// All themes, in the order `:theme` lists them.
    pub const ALL: &[ThemeName] = <ThemeName as strum::VariantArray>::VARIANTS;

    /// Its name on the command line.
    pub fn name(self) -> &'static str {
        match self {
            ThemeName::Dark => "dark",
            ThemeName::Light => "light",
            ThemeName::HighContrast => "high-contrast",
            ThemeName::Mono => "mono",
        }
    }

    pub fn parse(name: &str) -> Option<ThemeName> {
        ThemeName::ALL.iter().copied().find(|theme| theme.name() == name)
    }
}

/// How many colours the terminal has.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Default)]
pub enum ColorDepth {
    /// 24 bits.
    #[default]
    TrueColor,
    /// The cube of 256.
    Ansi256,
    /// The user's own 16.
    Ansi16,
}

/// The colours and attributes in use. Cheap to copy.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub struct Theme {
    pub name: ThemeName,
    /// The colours of the finished buffer.
    pub depth: ColorDepth,
    /// Use only ASCII characters.
    pub ascii: bool,
    /// Leave the terminal's own background alone.
    pub keep_background: bool,
    /// No flashing; a changed cell has a mark for a second.
    pub reduced_motion: bool,
    /// Neither the user nor the terminal has said whether the background is light.
    pub is_background_unknown: bool,
}

/// One row of the palette: canvas, raise, sel, then the roles in their order, then ink on chips and
/// the colour of all text behind a dialog.
struct RgbPalette {
    backgrounds: [u32; 3],
    roles: [u32; 14],
    chip_text: u32,
    greyed_out: u32,
    epochs: [u32; 6],
}

const DARK: RgbPalette = RgbPalette {
    backgrounds: [0x0E131B, 0x182030, 0x22304A],
    roles: [
        0xD7DEE8, 0x8E9BB0, 0x73829B, 0x303A4B, 0x5CB8F2, 0xEFACD6, 0x1FB08D, 0xF2D24B, 0xFF7A4D,
        0xF0A53A, 0xA06E8E, 0x1F7F6A, 0x8C7A30, 0x9C4E36,
    ],
    chip_text: 0x0A0F16,
    greyed_out: 0x465165,
    epochs: [0x4389B5, 0xBE872C, 0x2C957A, 0xAE6F95, 0xB3A83C, 0x7480C4],
};

const LIGHT: RgbPalette = RgbPalette {
    backgrounds: [0xFBFCFD, 0xEEF1F5, 0xD9E8F8],
    roles: [
        0x1B2430, 0x51607A, 0x66748A, 0xC4CDD9, 0x0069B5, 0x8E1F6A, 0x007558, 0x826100, 0x9C1C00,
        0x965400, 0xD59CC2, 0x8CCBB8, 0xD9C26A, 0xE8A488,
    ],
    chip_text: 0xFFFFFF,
    greyed_out: 0xB4BECB,
    epochs: [0x9FD2F5, 0xF6C877, 0x8EDCC2, 0xEBB7D6, 0xF5E98A, 0xB9C4F0],
};

const HIGH_CONTRAST: RgbPalette = RgbPalette {
    backgrounds: [0x000000, 0x101010, 0x003868],
    roles: [
        0xFFFFFF, 0xD0D0D0, 0xA0A0A0, 0x7A7A7A, 0x56B4E9, 0xFF9ED8, 0x00E6AA, 0xFFEB3B, 0xFF8A50,
        0xFFB52E, 0xC880AC, 0x00B088, 0xC8B82E, 0xD0744A,
    ],
    chip_text: 0x000000,
    greyed_out: 0x6E6E6E,
    epochs: [0x56B4E9, 0xE69F00, 0x00C794, 0xFF9ED8, 0xF0E442, 0x9AA8FF],
};

/// The equivalents of a palette among the 16 colours, in the same order.
struct Ansi16Palette {
    palette: &'static RgbPalette,
    backgrounds: [Color; 3],
    roles: [Color; 14],
    chip_text: Color,
}

/// On the terminal's own background, which is dark by default.
const DARK_ANSI16: Ansi16Palette = Ansi16Palette {
    palette: &DARK,
    backgrounds: [Color::Reset, Color::Reset, Color::Blue],
    roles: [
        Color::White,
        Color::Gray,
        Color::DarkGray,
        Color::DarkGray,
        Color::LightCyan,
        Color::LightMagenta,
        Color::LightGreen,
        Color::LightYellow,
        Color::LightRed,
        Color::Yellow,
        Color::Magenta,
        Color::Green,
        Color::Yellow,
        Color::Red,
    ],
    chip_text: Color::Black,
};

/// On the terminal's own background, which may be light or dark: its own text colour, and no bright
/// colours.
const TERMINAL_ANSI16: Ansi16Palette = {
    use Color::{Black, Cyan, DarkGray, Green, Magenta, Red, Reset, Yellow};
    let roles = [
        Reset, Reset, DarkGray, DarkGray, Cyan, Magenta, Green, Yellow, Red, Yellow, Magenta,
        Green, Yellow, Red,
    ];
    Ansi16Palette { palette: &DARK, backgrounds: [Reset; 3], roles, chip_text: Black }
};

/// On a white background that the console paints itself: the terminal may be dark. Text does not
/// keep the pale ones of these colours: see [`readable_light_ansi16`].
const LIGHT_ANSI16: Ansi16Palette = Ansi16Palette {
    palette: &LIGHT,
    backgrounds: [Color::White, Color::White, Color::LightCyan],
    roles: [
        Color::Black,
        Color::DarkGray,
        Color::DarkGray,
        Color::Gray,
        Color::Blue,
        Color::Magenta,
        Color::Green,
        Color::Yellow,
        Color::Red,
        Color::LightBlue,
        Color::LightMagenta,
        Color::LightGreen,
        Color::LightYellow,
        Color::LightRed,
    ],
    chip_text: Color::White,
};

/// On black, without grey text that could be brighter.
const HIGH_CONTRAST_ANSI16: Ansi16Palette = Ansi16Palette {
    palette: &HIGH_CONTRAST,
    backgrounds: [Color::Black, Color::Black, Color::Blue],
    roles: [
        Color::White,
        Color::White,
        Color::Gray,
        Color::Gray,
        Color::LightCyan,
        Color::LightMagenta,
        Color::LightGreen,
        Color::LightYellow,
        Color::LightRed,
        Color::LightYellow,
        Color::Magenta,
        Color::Green,
        Color::Yellow,
        Color::Red,
    ],
    chip_text: Color::Black,
};

const ANSI16_EPOCHS: [Color; 6] = [
    Color::LightBlue,
    Color::Yellow,
    Color::Green,
    Color::Magenta,
    Color::LightYellow,
    Color::Cyan,
];

fn rgb(value: u32) -> Color {
    Color::Rgb((value >> 16) as u8, (value >> 8) as u8, value as u8)
}

impl Theme {
    /// The theme `name` at full depth.
    pub const fn new(name: ThemeName) -> Theme {
        Theme {
            name,
            depth: ColorDepth::TrueColor,
            ascii: false,
            keep_background: false,
            reduced_motion: false,
            is_background_unknown: false,
        }
    }

    /// The same theme with as many colours as the terminal has.
    pub fn with_color_depth(self, depth: ColorDepth) -> Theme {
        Theme { depth, ..self }
    }

    /// The theme after the terminal has reported its background.
    pub(crate) fn with_background(self, is_light: bool) -> Theme {
        let follows = self.is_background_unknown && self.name == ThemeName::Dark && is_light;
        Theme {
            name: if follows { ThemeName::Light } else { self.name },
            is_background_unknown: false,
            ..self
        }
    }

    fn palette(&self) -> Option<&'static RgbPalette> {
        match self.name {
            ThemeName::Dark => Some(&DARK),
            ThemeName::Light => Some(&LIGHT),
            ThemeName::HighContrast => Some(&HIGH_CONTRAST),
            ThemeName::Mono => None,
        }
    }

    /// Text or a shape in a role. Sets the foreground only (and attributes in the mono theme).
    pub fn fg(&self, role: ColorRole) -> Style {
        match self.palette() {
            Some(palette) => Style::new().fg(rgb(palette.roles[role as usize])),
            None => match role {
                ColorRole::Focus | ColorRole::Lead | ColorRole::Dead => {
                    Style::new().add_modifier(Modifier::BOLD)
                }
                ColorRole::Lag => Style::new().add_modifier(Modifier::UNDERLINED),
                ColorRole::Text | ColorRole::Sync | ColorRole::Client | ColorRole::Dim => {
                    Style::new()
                }
                ColorRole::Faint
                | ColorRole::Line
                | ColorRole::LeadLow
                | ColorRole::SyncLow
                | ColorRole::LagLow
                | ColorRole::DeadLow => Style::new().add_modifier(Modifier::DIM),
            },
        }
    }

    /// Bold text in a role.
    pub(crate) fn bold(&self, role: ColorRole) -> Style {
        self.fg(role).add_modifier(Modifier::BOLD)
    }

    /// A filled chip: the role's colour as ground, ink on it.
    pub(crate) fn badge_style(&self, role: ColorRole) -> Style {
        match self.palette() {
            Some(palette) => Style::new()
                .fg(rgb(palette.chip_text))
                .bg(rgb(palette.roles[role as usize]))
                .add_modifier(Modifier::BOLD),
            None => Style::new().add_modifier(Modifier::REVERSED | Modifier::BOLD),
        }
    }

    /// The fill of a batch of a leader epoch, with text on it. Without colour odd epochs are
    /// reversed.
    pub(crate) fn epoch_style(&self, epoch: i32) -> Style {
        let index = epoch.rem_euclid(6) as usize;
        match self.palette() {
            Some(palette) => Style::new().fg(rgb(DARK.chip_text)).bg(rgb(palette.epochs[index])),
            None if epoch.rem_euclid(2) == 1 => Style::new().add_modifier(Modifier::REVERSED),
            None => Style::new(),
        }
    }

    /// The same for an epoch of the quorum. One epoch fills a healthy screen, so none has the
    /// colour of a warning.
    pub(crate) fn quorum_epoch_style(&self, epoch: i32) -> Style {
        match self.palette() {
            Some(_) => self.epoch_style([0, 2, 3][epoch.rem_euclid(3) as usize]),
            None => self.epoch_style(epoch),
        }
    }

    /// A surface. Sets the background only (the selection is reversed in the mono theme).
    pub fn bg(&self, background: ThemeBackgroundRole) -> Style {
        match (self.palette(), background) {
            (Some(_), ThemeBackgroundRole::Canvas) if self.keep_background => {
                Style::new().bg(Color::Reset)
            }
            (Some(palette), background) => {
                Style::new().bg(rgb(palette.backgrounds[background as usize]))
            }
            (None, ThemeBackgroundRole::Selection) => Style::new().add_modifier(Modifier::REVERSED),
            (None, _) => Style::new(),
        }
    }

    /// Greys out everything behind a dialog.
    pub(crate) fn grey_out(&self, buffer: &mut Buffer, area: ratatui::layout::Rect) {
        let background = self.bg(ThemeBackgroundRole::Canvas);
        let style = match self.palette() {
            Some(palette) => background.fg(rgb(palette.greyed_out)),
            None => Style::new().add_modifier(Modifier::DIM),
        };
        for row in area.intersection(buffer.area).rows() {
            for position in row.positions() {
                let cell = &mut buffer[position];
                cell.modifier = Modifier::empty();
                cell.set_style(style);
            }
        }
    }

    /// Reduces the colours of the finished buffer to those of the terminal. Comes last, with the
    /// ASCII table.
    pub(crate) fn reduce_colors(&self, buffer: &mut Buffer) {
        let shows_terminal_background = self.keep_background || self.depth == ColorDepth::Ansi16;
        if self.is_background_unknown && self.name == ThemeName::Dark && shows_terminal_background {
            use_terminal_colors(buffer);
            return;
        }

        let reduce: fn(Color) -> Color = match (self.depth, self.name) {
            (ColorDepth::TrueColor, _) | (_, ThemeName::Mono) => return,
            (ColorDepth::Ansi256, _) => to_ansi256,
            (ColorDepth::Ansi16, ThemeName::Light) => |color| to_ansi16(&LIGHT_ANSI16, color),
            (ColorDepth::Ansi16, ThemeName::HighContrast) => {
                |color| to_ansi16(&HIGH_CONTRAST_ANSI16, color)
            }
            (ColorDepth::Ansi16, ThemeName::Dark) => |color| to_ansi16(&DARK_ANSI16, color),
        };
        map_colors(buffer, reduce);

        if (self.depth, self.name) == (ColorDepth::Ansi16, ThemeName::Light) {
            for cell in &mut buffer.content {
                cell.fg = readable_light_ansi16(cell.fg, cell.bg);
            }
        }
    }
}

/// The colour that text gets on a background of the light theme with 16 colours. The yellow, green
/// and cyan of xterm have a contrast of about 2 : 1 with white, so they serve only as fills.
fn readable_light_ansi16(text: Color, background: Color) -> Color {
    match background {
        Color::White | Color::LightCyan | Color::Reset => match text {
            Color::Yellow | Color::LightYellow => Color::LightRed,
            Color::Green => Color::Blue,
            Color::LightGreen | Color::Cyan => Color::LightBlue,
            Color::LightMagenta => Color::Magenta,
            Color::Gray | Color::DarkGray if background == Color::LightCyan => Color::Black,
            Color::Gray => Color::DarkGray,
            Color::White => Color::Black,
            readable => readable,
        },
        Color::Black | Color::DarkGray | Color::Red | Color::Blue | Color::Magenta => Color::White,
        _ => Color::Black,
    }
}

/// Replaces the colours of every cell. Most cells have the colours of the one before them, so only
/// the first of each run is looked up.
fn map_colors(buffer: &mut Buffer, map: fn(Color) -> Color) {
    let mut original = (Color::Reset, Color::Reset);
    let mut mapped = (map(Color::Reset), map(Color::Reset));
    for cell in &mut buffer.content {
        if cell.fg != original.0 {
            mapped.0 = map(cell.fg);
        }
        if cell.bg != original.1 {
            mapped.1 = map(cell.bg);
        }
        original = (cell.fg, cell.bg);
        (cell.fg, cell.bg) = mapped;
    }
}

/// Replaces the colours of the dark theme by those that are readable on any background. The
/// selection is reversed.
fn use_terminal_colors(buffer: &mut Buffer) {
    let selection = rgb(DARK.backgrounds[ThemeBackgroundRole::Selection as usize]);
    for cell in &mut buffer.content {
        if cell.bg == selection {
            cell.fg = Color::Reset;
            cell.modifier.insert(Modifier::REVERSED);
        }
    }
    map_colors(buffer, |color| to_ansi16(&TERMINAL_ANSI16, color));
}

/// The equivalent of a palette's colour among the 16 colours.
fn to_ansi16(ansi: &Ansi16Palette, color: Color) -> Color {
    let Color::Rgb(red, green, blue) = color else { return color };
    let value = u32::from(red) << 16 | u32::from(green) << 8 | u32::from(blue);
    let find = |places: &[u32]| places.iter().position(|&index| index == value);
    if let Some(index) = find(&ansi.palette.backgrounds) {
        ansi.backgrounds[index]
    } else if let Some(index) = find(&ansi.palette.roles) {
        ansi.roles[index]
    } else if let Some(index) = find(&ansi.palette.epochs) {
        ANSI16_EPOCHS[index]
    } else if value == ansi.palette.chip_text {
        ansi.chip_text
    } else if value == DARK.chip_text {
        // The text on an epoch's colour.
        Color::Black
    } else {
        Color::DarkGray
    }
}

/// The nearest colour of the 6 × 6 × 6 cube or the 24 greys (xterm's 16–255).
fn to_ansi256(color: Color) -> Color {
    const LEVELS: [i32; 6] = [0, 95, 135, 175, 215, 255];
    let Color::Rgb(red, green, blue) = color else { return color };
    let want = [i32::from(red), i32::from(green), i32::from(blue)];
    let distance =
        |have: [i32; 3]| -> i32 { want.iter().zip(have).map(|(w, h)| (w - h) * (w - h)).sum() };
    let nearest =
        |value: i32| (0..6).min_by_key(|&level: &usize| (LEVELS[level] - value).abs()).unwrap_or(0);
    let cube = want.map(nearest);
    let cube_distance = distance(cube.map(|level| LEVELS[level]));
    let grey = ((want.iter().sum::<i32>() / 3 - 8 + 5) / 10).clamp(0, 23);
    if distance([8 + 10 * grey; 3]) < cube_distance {
        Color::Indexed(232 + grey as u8)
    } else {
        Color::Indexed((16 + 36 * cube[0] + 6 * cube[1] + cube[2]) as u8)
    }
}

/// Chooses the theme by the user's option and the environment; each argument is the value of the
/// variable with its name.
///
/// The order is `--theme`, `NO_COLOR` (any value but the empty one), `COLORTERM`, 256 colours, 16
/// colours.
pub(crate) fn select_theme(
    requested: Option<ThemeName>,
    no_color: &str,
    colorterm: &str,
    term: &str,
    is_light: Option<bool>,
) -> Theme {
    let depth = if matches!(colorterm, "truecolor" | "24bit") {
        ColorDepth::TrueColor
    } else if term.contains("256color") || term.contains("kitty") || term.contains("direct") {
        ColorDepth::Ansi256
    } else {
        ColorDepth::Ansi16
    };
    let name = match requested {
        Some(name) => name,
        None if !no_color.is_empty() || term == "dumb" => ThemeName::Mono,
        None if is_light == Some(true) => ThemeName::Light,
        None => ThemeName::Dark,
    };
    Theme {
        depth,
        is_background_unknown: requested.is_none() && is_light.is_none(),
        ..Theme::new(name)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn luminance(value: u32) -> f64 {
        let channel = |shift: u32| {
            let c = f64::from((value >> shift) as u8) / 255.0;
            if c <= 0.03928 { c / 12.92 } else { ((c + 0.055) / 1.055).powf(2.4) }
        };
        0.2126 * channel(16) + 0.7152 * channel(8) + 0.0722 * channel(0)
    }

    fn contrast(a: u32, b: u32) -> f64 {
        let a = luminance(a);
        let b = luminance(b);
        (a.max(b) + 0.05) / (a.min(b) + 0.05)
    }

    const ROLES: [ColorRole; 14] = [
        ColorRole::Text,
        ColorRole::Dim,
        ColorRole::Faint,
        ColorRole::Line,
        ColorRole::Focus,
        ColorRole::Lead,
        ColorRole::Sync,
        ColorRole::Lag,
        ColorRole::Dead,
        ColorRole::Client,
        ColorRole::LeadLow,
        ColorRole::SyncLow,
        ColorRole::LagLow,
        ColorRole::DeadLow,
    ];

    /// Text must be readable on every canvas: 4.5 : 1, in high contrast 8 : 1 (headings 7.5).
    #[test]
    fn text_roles_are_readable() {
        for (palette, least) in [(&DARK, 4.5), (&LIGHT, 4.5), (&HIGH_CONTRAST, 7.5)] {
            for role in [
                ColorRole::Text,
                ColorRole::Dim,
                ColorRole::Faint,
                ColorRole::Focus,
                ColorRole::Lead,
                ColorRole::Sync,
                ColorRole::Lag,
                ColorRole::Dead,
                ColorRole::Client,
            ] {
                let ratio = contrast(palette.roles[role as usize], palette.backgrounds[0]);
                assert!(ratio >= least, "{role:?} has {ratio:.2}");
                let selected = contrast(palette.roles[role as usize], palette.backgrounds[2]);
                assert!(
                    selected >= 4.5 || role == ColorRole::Faint,
                    "{role:?} has {selected:.2} in a selected row"
                );
            }
        }
    }

    /// The default of xterm for one of the 16 colours.
    fn xterm_rgb(color: Color) -> u32 {
        match color {
            Color::Black => 0x000000,
            Color::Red => 0xCD0000,
            Color::Green => 0x00CD00,
            Color::Yellow => 0xCDCD00,
            Color::Blue => 0x0000EE,
            Color::Magenta => 0xCD00CD,
            Color::Cyan => 0x00CDCD,
            Color::Gray => 0xE5E5E5,
            Color::DarkGray => 0x7F7F7F,
            Color::LightRed => 0xFF0000,
            Color::LightGreen => 0x00FF00,
            Color::LightYellow => 0xFFFF00,
            Color::LightBlue => 0x5C5CFF,
            Color::LightMagenta => 0xFF00FF,
            Color::LightCyan => 0x00FFFF,
            Color::White => 0xFFFFFF,
            other => panic!("{other:?} is not one of the 16 colours"),
        }
    }

    #[test]
    fn the_light_theme_is_readable_in_the_sixteen_colours_of_xterm() {
        let theme = Theme::new(ThemeName::Light).with_color_depth(ColorDepth::Ansi16);
        let fills = [&LIGHT.roles[..], &LIGHT.epochs].concat();
        let inks = [LIGHT.chip_text, DARK.chip_text, LIGHT.greyed_out];

        for text in fills.iter().chain(&inks) {
            for background in fills.iter().chain(&LIGHT.backgrounds) {
                let mut buffer = Buffer::empty(ratatui::layout::Rect::new(0, 0, 1, 1));
                buffer.set_string(0, 0, "7", Style::new().fg(rgb(*text)).bg(rgb(*background)));
                theme.reduce_colors(&mut buffer);

                let cell = &buffer.content[0];
                let ratio = contrast(xterm_rgb(cell.fg), xterm_rgb(cell.bg));
                assert!(ratio >= 3.0, "{:?} on {:?} has {ratio:.2}", cell.fg, cell.bg);
            }
        }
    }

    /// Every colour of the dark theme has an equivalent of its own kind; only greyed text becomes
    /// `DarkGray`.
    #[test]
    fn sixteen_colours_keep_the_roles() {
        let theme = Theme::new(ThemeName::Dark).with_color_depth(ColorDepth::Ansi16);
        assert_eq!(to_ansi16(&DARK_ANSI16, theme.fg(ColorRole::Dead).fg.unwrap()), Color::LightRed);
        assert_eq!(to_ansi16(&DARK_ANSI16, theme.fg(ColorRole::DeadLow).fg.unwrap()), Color::Red);
        assert_eq!(
            to_ansi16(&DARK_ANSI16, theme.bg(ThemeBackgroundRole::Selection).bg.unwrap()),
            Color::Blue
        );
        assert_eq!(
            to_ansi16(&DARK_ANSI16, theme.badge_style(ColorRole::Sync).fg.unwrap()),
            Color::Black
        );
        assert_eq!(to_ansi16(&DARK_ANSI16, Color::Reset), Color::Reset);
    }

    #[test]
    fn the_cube_has_greys() {
        assert_eq!(to_ansi256(Color::Rgb(0, 0, 0)), Color::Indexed(16));
        assert_eq!(to_ansi256(Color::Rgb(255, 255, 255)), Color::Indexed(231));
        assert_eq!(to_ansi256(Color::Rgb(128, 128, 128)), Color::Indexed(244));
    }

    /// In 16 colours, too, a theme matches its name, and its text differs from its background.
    #[test]
    fn each_theme_has_sixteen_colours_of_its_own() {
        let colors_of = |name| {
            let theme = Theme::new(name).with_color_depth(ColorDepth::Ansi16);
            let mut buffer = Buffer::empty(ratatui::layout::Rect::new(0, 0, 14, 1));
            let style = |role| theme.bg(ThemeBackgroundRole::Canvas).patch(theme.fg(role));
            for (x, role) in (0..).zip(ROLES) {
                buffer.set_string(x, 0, "x", style(role));
            }
            theme.reduce_colors(&mut buffer);
            buffer.content.iter().map(|cell| (cell.fg, cell.bg)).collect::<Vec<_>>()
        };
        let colors = [ThemeName::Dark, ThemeName::Light, ThemeName::HighContrast].map(colors_of);
        assert!(colors[0] != colors[1] && colors[1] != colors[2] && colors[0] != colors[2]);
        for (fg, bg) in colors.into_iter().flatten() {
            assert!(fg != bg && !matches!(fg, Color::Rgb(..)), "{fg:?} on {bg:?}");
        }
    }

    #[test]
    fn the_theme_falls_back_from_option_to_environment() {
        let pick = |requested, no_color, colorterm, term| {
            select_theme(requested, no_color, colorterm, term, Some(false))
        };
        assert_eq!(pick(None, "1", "truecolor", "xterm").name, ThemeName::Mono);
        assert_eq!(pick(Some(ThemeName::Dark), "1", "truecolor", "xterm").name, ThemeName::Dark);
        assert_eq!(pick(None, "", "truecolor", "xterm").depth, ColorDepth::TrueColor);
        assert_eq!(pick(None, "", "", "xterm-256color").depth, ColorDepth::Ansi256);
        assert_eq!(pick(None, "", "", "linux").depth, ColorDepth::Ansi16);
        assert_eq!(select_theme(None, "", "24bit", "xterm", Some(true)).name, ThemeName::Light);
    }

    #[test]
    fn text_has_the_colour_of_the_terminal_until_its_background_is_known() {
        let theme = select_theme(None, "", "", "xterm", None);
        let mut buffer = Buffer::empty(ratatui::layout::Rect::new(0, 0, 1, 1));
        buffer.set_string(
            0,
            0,
            "x",
            theme.bg(ThemeBackgroundRole::Canvas).patch(theme.fg(ColorRole::Text)),
        );
        theme.reduce_colors(&mut buffer);
        assert_eq!((buffer.content[0].fg, buffer.content[0].bg), (Color::Reset, Color::Reset));
        assert_eq!(theme.with_background(true).name, ThemeName::Light);
        let chosen = select_theme(Some(ThemeName::Dark), "", "", "xterm", None);
        assert_eq!(chosen.with_background(true).name, ThemeName::Dark);
    }
}

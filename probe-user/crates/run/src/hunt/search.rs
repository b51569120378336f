//! Decides what a hunt tries next. A function of the seed and of what was tried so far, so a hunt can go on where it was stopped.

use std::collections::{BTreeMap, HashMap};

use fastrand::Rng;

use super::{
    HuntTrial,
    harm::WorstHarm,
    recipe::{Disruption, Recipe, Wait},
    system::Faults,
};
use netsplit_history::Harm;

/// How often the smallest recipe of a find runs, to rule out an accident.
pub(crate) const REPEATS: usize = 3;

/// How many random recipes are drawn at a time. The hunt tries the one that is most unlike all recipes tried before.
const DRAWS: usize = 24;

/// The trials that did the same harm.
#[derive(Clone, Debug)]
pub struct HarmTrials<'t> {
    pub harm: &'t WorstHarm,
    /// The smallest recipe that does this harm in most of its runs.
    pub smallest: &'t Recipe,
    /// How many runs of the smallest recipe did this harm.
    pub did: usize,
    /// How many runs of the smallest recipe ended.
    pub ran: usize,
    /// All trials that did this harm, in their order.
    pub trials: Vec<&'t HuntTrial>,
}

/// The trials of each recipe.
struct RecipeTrials<'t>(HashMap<&'t Recipe, Vec<&'t HuntTrial>>);

impl<'t> RecipeTrials<'t> {
    fn new(trials: &'t [HuntTrial]) -> Self {
        let mut tried: HashMap<_, Vec<_>> = HashMap::new();
        for trial in trials {
            tried.entry(&trial.recipe).or_default().push(trial);
        }
        Self(tried)
    }

    fn of(&self, recipe: &Recipe) -> &[&'t HuntTrial] {
        self.0.get(recipe).map_or(&[], Vec::as_slice)
    }

    /// Returns how many runs of a recipe did this harm, and how many ended.
    fn shown(&self, recipe: &Recipe, harm: &WorstHarm) -> (usize, usize) {
        let runs = self.of(recipe).iter().filter(|trial| trial.outcome.is_some());
        let did = runs.clone().filter(|trial| trial.harm() == Some(harm)).count();
        (did, runs.count())
    }

    /// Returns whether a step of the recipe has done harm in a run of its own.
    fn has_harmful_step(&self, recipe: &Recipe) -> bool {
        recipe.alone().any(|step| self.of(&step).iter().any(|trial| trial.harm().is_some()))
    }

    /// Counts in how many respects a recipe differs from the most similar one that was tried. `None` before the first trial.
    fn distance_to(&self, recipe: &Recipe) -> Option<u32> {
        self.0.keys().map(|other| other.unlike(recipe)).min()
    }
}

/// Returns the finds so far, the worst first.
pub fn finds(trials: &[HuntTrial]) -> Vec<HarmTrials<'_>> {
    let tried = RecipeTrials::new(trials);
    let mut stories: BTreeMap<&WorstHarm, Vec<&HuntTrial>> = BTreeMap::new();
    for trial in trials {
        if let Some(harm) = trial.harm() {
            stories.entry(harm).or_default().push(trial);
        }
    }
    let found = stories.into_iter().filter_map(|(harm, hurt)| {
        let reliable = |trial: &&&HuntTrial| {
            let (did, ran) = tried.shown(&trial.recipe, harm);
            2 * did > ran
        };
        let size = |trial: &&&HuntTrial| trial.recipe.size();
        let smallest = hurt.iter().filter(reliable).min_by_key(size).or(hurt.iter().min_by_key(size))?;
        let smallest = &smallest.recipe;
        let (did, ran) = tried.shown(smallest, harm);
        Some(HarmTrials { harm, smallest, did, ran, trials: hurt })
    });
    found.collect()
}

/// Chooses the runs of a hunt.
pub struct HuntSearch {
    faults: Box<dyn Faults>,
    seed: u64,
    /// The recipes to begin with: first those with one step.
    likely: Vec<Recipe>,
    disruptions: Disruptions,
    by_chance: bool,
}

impl HuntSearch {
    /// Returns the search for a cluster. It only draws recipes `by_chance`, or learns from the trials.
    pub(super) fn among(faults: Box<dyn Faults>, seed: u64, by_chance: bool) -> Self {
        let disruptions = Disruptions { first: faults.disruptions(true), later: faults.disruptions(false) };
        Self { seed, likely: faults.likely(), faults, disruptions, by_chance }
    }

    /// Returns what to try next. Trials without an outcome are under way. In the last part of its time, a hunt only confirms and
    /// shrinks its finds, as long as there is something left to do.
    pub fn next(&self, trials: &[HuntTrial], last_part: bool) -> Recipe {
        if self.by_chance {
            return self.draw(&mut Rng::with_seed(self.seed.wrapping_add(trials.len() as u64)));
        }
        let tried = RecipeTrials::new(trials);
        let confirms = last_part || self.faults.shrinks_first() || trials.len() % 2 == 1;
        let refined = if confirms { self.refine(trials, &tried, last_part) } else { None };
        refined.unwrap_or_else(|| self.explore(trials, &tried))
    }

    /// Returns the next run that confirms or shrinks a find, beginning with the worst. Outages are many, so they wait for the last
    /// part.
    fn refine(&self, trials: &[HuntTrial], tried: &RecipeTrials<'_>, last_part: bool) -> Option<Recipe> {
        let worth = |found: &HarmTrials<'_>| last_part || found.harm.kind != Harm::Outage;
        finds(trials).into_iter().filter(worth).find_map(|found| {
            let small = found.smallest;
            let begun = tried.of(small).len();
            if begun < 2 {
                return Some(small.clone());
            }
            // An accident is not worth shrinking.
            if found.ran < 2 || 2 * found.did <= found.ran {
                return None;
            }
            let simpler =
                small.simpler_among(&*self.faults).into_iter().find(|recipe| tried.of(recipe).is_empty());
            simpler.or_else(|| (begun < REPEATS).then(|| small.clone()))
        })
    }

    /// Returns a recipe that was not tried: first the recipes that are likely to do harm, then those that are most unlike all before,
    /// and changes of recipes that did harm.
    fn explore(&self, trials: &[HuntTrial], tried: &RecipeTrials<'_>) -> Recipe {
        if let Some(likely) = self.next_likely(tried) {
            // There are many pairs. They get two of four runs, and random recipes find other harm meanwhile.
            if likely.0.len() == 1 || trials.len() % 4 < 2 {
                return likely.clone();
            }
        }
        let mut rng = Rng::with_seed(self.seed.wrapping_add(trials.len() as u64));
        let mut candidates = self.draw_candidates(trials, &mut rng);
        candidates.retain(|recipe| self.faults.allows(recipe));
        match candidates.into_iter().max_by_key(|recipe| tried.distance_to(recipe)) {
            Some(most_unlike) => most_unlike,
            None => Recipe::of(&[self.disruptions.one(true, &mut rng)]),
        }
    }

    /// Returns the first likely recipe that was not tried. A step that does harm by itself hides what it does with others, so the
    /// recipes with such a step come last.
    fn next_likely(&self, tried: &RecipeTrials<'_>) -> Option<&Recipe> {
        let untried = self.likely.iter().filter(|recipe| tried.of(recipe).is_empty());
        untried.min_by_key(|recipe| recipe.0.len() > 1 && tried.has_harmful_step(recipe))
    }

    /// Draws [`DRAWS`] recipes. Once a trial has done harm, about a third of them are changes of such trials.
    fn draw_candidates(&self, trials: &[HuntTrial], rng: &mut Rng) -> Vec<Recipe> {
        let harmful: Vec<_> = trials.iter().filter(|trial| trial.harm().is_some()).collect();
        let mut candidates = Vec::new();
        for _ in 0..DRAWS {
            candidates.push(match rng.choice(&harmful) {
                Some(trial) if rng.u8(..3) == 0 => self.disruptions.change(&trial.recipe, rng),
                _ => self.disruptions.random(rng),
            });
        }
        candidates
    }

    /// Returns any cut, with at most one more event.
    pub(super) fn draw(&self, rng: &mut Rng) -> Recipe {
        loop {
            let recipe = self.disruptions.random(rng);
            if recipe.0.len() < Recipe::MOST
                && matches!(recipe.0[0].disruption, Disruption::Cut(_))
                && self.faults.allows(&recipe)
            {
                return recipe;
            }
        }
    }
}

/// Everything that can be the first step, and a later one.
struct Disruptions {
    first: Vec<Disruption>,
    later: Vec<Disruption>,
}

impl Disruptions {
    /// Returns a random disruption. Cuts are many and acts are few, but each kind is as likely.
    fn one(&self, first: bool, rng: &mut Rng) -> (Disruption, Wait) {
        let disruptions = if first { &self.first } else { &self.later };
        // Cuts come before the other disruptions.
        let cuts = disruptions.partition_point(|disruption| matches!(disruption, Disruption::Cut(_)));
        // A system may name no server.
        let is_cut = cuts == disruptions.len() || rng.bool();
        let index = if is_cut { rng.usize(..cuts) } else { rng.usize(cuts..disruptions.len()) };
        (disruptions[index], Wait::ALL[rng.usize(..Wait::ALL.len())])
    }

    fn random(&self, rng: &mut Rng) -> Recipe {
        let steps = rng.usize(1..=Recipe::MOST);
        let steps: Vec<_> = (0..steps).map(|index| self.one(index == 0, rng)).collect();
        Recipe::of(&steps)
    }

    /// Changes one step, or adds one.
    fn change(&self, recipe: &Recipe, rng: &mut Rng) -> Recipe {
        let mut steps: Vec<_> = recipe.0.iter().map(|step| (step.disruption, step.wait)).collect();
        let index = rng.usize(..=steps.len().min(Recipe::MOST - 1));
        let new = self.one(index == 0, rng);
        match steps.get_mut(index) {
            Some(step) => *step = new,
            None => steps.push(new),
        }
        Recipe::of(&steps)
    }
}

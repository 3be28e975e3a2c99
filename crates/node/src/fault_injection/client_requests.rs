//! Faults between a node and its clients. They affect requests rather than connections, since the endpoint that
//! removes faults is on the same port.

use zonemq_world::faulty::{FaultRules, Passage};

use super::active_faults::FaultBoard;

/// Delays a client's request as the injected faults demand.
pub(crate) async fn let_request_in(board: Option<&FaultBoard>) {
    get_through(board, |rules| rules.clients.requests).await;
}

/// The same for the response.
pub(crate) async fn let_answer_out(board: Option<&FaultBoard>) {
    get_through(board, |rules| rules.clients.answers).await;
}

/// Waits as long as messages are held, and forever if they are lost: then the wait ends when the client disconnects.
async fn get_through(board: Option<&FaultBoard>, passage: impl Fn(&FaultRules) -> Passage) {
    let Some(book) = board.map(FaultBoard::book).filter(|book| !book.is_calm()) else {
        return;
    };
    match book.read(&passage) {
        Passage::Open => {}
        Passage::Held => {
            Box::pin(book.wait_until(|rules| passage(rules) != Passage::Held)).await;
        }
        Passage::Swallowed | Passage::Refused => std::future::pending().await,
    }
}

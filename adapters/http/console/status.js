// The state of the server that the page talks to. The page reads it in every view.

import * as api from "./api.js";
import { Poll } from "./poll.js";

export const status = new Poll((signal) => api.get("status", {}, signal), 2);

/** `Ticket` of `edgetrain/contracts/tickets.py`. `make generate` writes this file. */

// biome-ignore format: generated
export const TICKET = {
 "type": "object",
 "required": [
  "run_id",
  "round",
  "task",
  "settings",
  "number_format",
  "max_examples",
  "max_update_norm",
  "seed",
  "ticket",
  "round_id",
  "client",
  "program",
  "spec",
  "weights",
  "deadline",
  "seconds",
  "heartbeat_seconds"
 ],
 "properties": {
  "run_id": {
   "type": "string"
  },
  "round": {
   "type": "integer"
  },
  "task": {
   "type": "string"
  },
  "settings": {
   "type": "object",
   "required": [
    "epochs",
    "steps",
    "batch_size",
    "full_batch",
    "shuffle",
    "optimizer",
    "learning_rate",
    "schedule",
    "proximal_mu",
    "clip_norm"
   ],
   "properties": {
    "momentum": {
     "anyOf": [
      {
       "type": "number"
      },
      {
       "type": "null"
      }
     ]
    },
    "nesterov": {
     "anyOf": [
      {
       "type": "boolean"
      },
      {
       "type": "null"
      }
     ]
    },
    "weight_decay": {
     "anyOf": [
      {
       "type": "number"
      },
      {
       "type": "null"
      }
     ]
    },
    "beta_1": {
     "anyOf": [
      {
       "type": "number"
      },
      {
       "type": "null"
      }
     ]
    },
    "beta_2": {
     "anyOf": [
      {
       "type": "number"
      },
      {
       "type": "null"
      }
     ]
    },
    "optimizer_epsilon": {
     "anyOf": [
      {
       "type": "number"
      },
      {
       "type": "null"
      }
     ]
    },
    "epochs": {
     "type": "integer"
    },
    "steps": {
     "anyOf": [
      {
       "type": "integer"
      },
      {
       "type": "null"
      }
     ]
    },
    "batch_size": {
     "type": "integer"
    },
    "full_batch": {
     "type": "boolean"
    },
    "shuffle": {
     "type": "boolean"
    },
    "optimizer": {
     "type": "string",
     "enum": [
      "sgd",
      "adam",
      "adamw",
      "rmsprop"
     ]
    },
    "learning_rate": {
     "type": "number"
    },
    "schedule": {
     "anyOf": [
      {
       "type": "object",
       "required": [
        "name",
        "final",
        "gamma",
        "every"
       ],
       "properties": {
        "name": {
         "type": "string",
         "enum": [
          "constant",
          "cosine",
          "exponential",
          "step"
         ]
        },
        "final": {
         "anyOf": [
          {
           "type": "number"
          },
          {
           "type": "null"
          }
         ]
        },
        "gamma": {
         "anyOf": [
          {
           "type": "number"
          },
          {
           "type": "null"
          }
         ]
        },
        "every": {
         "anyOf": [
          {
           "type": "integer"
          },
          {
           "type": "null"
          }
         ]
        },
        "warm_up": {
         "anyOf": [
          {
           "type": "integer"
          },
          {
           "type": "null"
          }
         ]
        }
       },
       "additionalProperties": false
      },
      {
       "type": "null"
      }
     ]
    },
    "proximal_mu": {
     "type": "number"
    },
    "clip_norm": {
     "anyOf": [
      {
       "type": "number"
      },
      {
       "type": "null"
      }
     ]
    },
    "mirror": {
     "type": "boolean"
    },
    "views": {
     "type": "boolean"
    },
    "shared_moments": {
     "type": "boolean"
    },
    "example_privacy": {
     "anyOf": [
      {
       "type": "object",
       "required": [
        "clip_norm",
        "noise_multiplier",
        "sampling_rate"
       ],
       "properties": {
        "clip_norm": {
         "type": "number"
        },
        "noise_multiplier": {
         "type": "number"
        },
        "sampling_rate": {
         "type": "number"
        }
       },
       "additionalProperties": false
      },
      {
       "type": "null"
      }
     ]
    },
    "scaling": {
     "anyOf": [
      {
       "type": "object",
       "required": [
        "rounds",
        "size"
       ],
       "properties": {
        "rounds": {
         "type": "integer"
        },
        "size": {
         "type": "integer"
        },
        "label": {
         "anyOf": [
          {
           "type": "object",
           "required": [
            "mean",
            "deviation"
           ],
           "properties": {
            "mean": {
             "type": "number"
            },
            "deviation": {
             "type": "number"
            }
           },
           "additionalProperties": false
          },
          {
           "type": "null"
          }
         ]
        }
       },
       "additionalProperties": false
      },
      {
       "type": "null"
      }
     ]
    },
    "label_free_from": {
     "anyOf": [
      {
       "type": "integer"
      },
      {
       "type": "null"
      }
     ]
    },
    "strategy": {
     "anyOf": [
      {
       "type": "object",
       "required": [
        "name",
        "settings",
        "local",
        "further",
        "trainings",
        "has_state",
        "is_personal"
       ],
       "properties": {
        "name": {
         "type": "string",
         "enum": [
          "scaffold",
          "fednova",
          "ditto",
          "local_layers",
          "own"
         ]
        },
        "code": {
         "anyOf": [
          {
           "type": "string"
          },
          {
           "type": "null"
          }
         ]
        },
        "settings": {
         "type": "object"
        },
        "local": {
         "type": "array",
         "items": {
          "type": "string"
         }
        },
        "further": {
         "type": "object"
        },
        "trainings": {
         "type": "integer"
        },
        "has_state": {
         "type": "boolean"
        },
        "is_personal": {
         "type": "boolean"
        }
       },
       "additionalProperties": false
      },
      {
       "type": "null"
      }
     ]
    },
    "tunable": {
     "anyOf": [
      {
       "type": "object"
      },
      {
       "type": "null"
      }
     ]
    }
   },
   "additionalProperties": false
  },
  "number_format": {
   "type": "object",
   "required": [
    "cohort_size",
    "max_abs_delta",
    "max_examples",
    "fraction_bits"
   ],
   "properties": {
    "cohort_size": {
     "type": "integer"
    },
    "max_abs_delta": {
     "type": "number"
    },
    "max_examples": {
     "type": "integer"
    },
    "fraction_bits": {
     "type": "integer"
    },
    "masked_bytes": {
     "anyOf": [
      {
       "type": "integer",
       "enum": [
        6,
        8
       ]
      },
      {
       "type": "null"
      }
     ]
    },
    "masked_noise": {
     "anyOf": [
      {
       "type": "integer"
      },
      {
       "type": "null"
      }
     ]
    }
   },
   "additionalProperties": false
  },
  "max_examples": {
   "type": "integer"
  },
  "max_update_norm": {
   "anyOf": [
    {
     "type": "number"
    },
    {
     "type": "null"
    }
   ]
  },
  "norm_statistics": {
   "type": "string",
   "enum": [
    "average",
    "local"
   ]
  },
  "privacy": {
   "anyOf": [
    {
     "type": "object",
     "required": [
      "clip_norm",
      "noise_multiplier"
     ],
     "properties": {
      "clip_norm": {
       "type": "number"
      },
      "noise_multiplier": {
       "anyOf": [
        {
         "type": "number"
        },
        {
         "type": "null"
        }
       ]
      }
     },
     "additionalProperties": false
    },
    {
     "type": "null"
    }
   ]
  },
  "masks": {
   "anyOf": [
    {
     "type": "object",
     "required": [
      "keeper",
      "nonce",
      "fewest",
      "weighting"
     ],
     "properties": {
      "keeper": {
       "type": "string"
      },
      "nonce": {
       "type": "string"
      },
      "fewest": {
       "type": "integer"
      },
      "weighting": {
       "type": "string",
       "enum": [
        "examples",
        "uniform"
       ]
      },
      "version": {
       "type": "integer",
       "enum": [
        1,
        2
       ]
      }
     },
     "additionalProperties": false
    },
    {
     "type": "object",
     "required": [
      "peers",
      "nonce",
      "fewest",
      "weighting"
     ],
     "properties": {
      "peers": {
       "type": "string"
      },
      "nonce": {
       "type": "string"
      },
      "fewest": {
       "type": "integer"
      },
      "weighting": {
       "type": "string",
       "enum": [
        "examples",
        "uniform"
       ]
      }
     },
     "additionalProperties": false
    },
    {
     "type": "null"
    }
   ]
  },
  "update_format": {
   "type": "string",
   "enum": [
    "float32",
    "int8"
   ]
  },
  "seed": {
   "type": "integer"
  },
  "trainer": {
   "anyOf": [
    {
     "type": "string"
    },
    {
     "type": "null"
    }
   ]
  },
  "learner": {
   "anyOf": [
    {
     "type": "object",
     "required": [
      "name",
      "settings",
      "sums",
      "max_term",
      "rounds",
      "is_standalone"
     ],
     "properties": {
      "name": {
       "type": "string"
      },
      "settings": {
       "type": "object"
      },
      "sums": {
       "type": "integer"
      },
      "max_term": {
       "type": "integer"
      },
      "rounds": {
       "type": "integer"
      },
      "max_rounds": {
       "anyOf": [
        {
         "type": "integer"
        },
        {
         "type": "null"
        }
       ]
      },
      "is_standalone": {
       "type": "boolean"
      }
     },
     "additionalProperties": false
    },
    {
     "type": "null"
    }
   ]
  },
  "thresholds": {
   "anyOf": [
    {
     "type": "array",
     "items": {
      "type": "number"
     }
    },
    {
     "type": "null"
    }
   ]
  },
  "ticket": {
   "type": "string"
  },
  "round_id": {
   "type": "string"
  },
  "client": {
   "type": "string"
  },
  "program": {
   "type": "object",
   "required": [
    "url",
    "sha256",
    "size"
   ],
   "properties": {
    "url": {
     "type": "string"
    },
    "sha256": {
     "type": "string"
    },
    "size": {
     "type": "integer"
    }
   },
   "additionalProperties": false
  },
  "spec": {
   "type": "object",
   "required": [
    "url",
    "sha256",
    "size"
   ],
   "properties": {
    "url": {
     "type": "string"
    },
    "sha256": {
     "type": "string"
    },
    "size": {
     "type": "integer"
    }
   },
   "additionalProperties": false
  },
  "weights": {
   "type": "object",
   "required": [
    "url",
    "sha256",
    "size"
   ],
   "properties": {
    "url": {
     "type": "string"
    },
    "sha256": {
     "type": "string"
    },
    "size": {
     "type": "integer"
    }
   },
   "additionalProperties": false
  },
  "files": {
   "type": "array",
   "items": {
    "type": "object",
    "required": [
     "url",
     "sha256",
     "size"
    ],
    "properties": {
     "url": {
      "type": "string"
     },
     "sha256": {
      "type": "string"
     },
     "size": {
      "type": "integer"
     }
    },
    "additionalProperties": false
   }
  },
  "strategy": {
   "anyOf": [
    {
     "type": "object",
     "required": [
      "url",
      "sha256",
      "size"
     ],
     "properties": {
      "url": {
       "type": "string"
      },
      "sha256": {
       "type": "string"
      },
      "size": {
       "type": "integer"
      }
     },
     "additionalProperties": false
    },
    {
     "type": "null"
    }
   ]
  },
  "last_update": {
   "anyOf": [
    {
     "type": "object",
     "required": [
      "round",
      "sha256"
     ],
     "properties": {
      "round": {
       "type": "integer"
      },
      "sha256": {
       "type": "string"
      }
     },
     "additionalProperties": false
    },
    {
     "type": "null"
    }
   ]
  },
  "measuring": {
   "anyOf": [
    {
     "type": "object",
     "required": [
      "work",
      "run_id",
      "round",
      "wants_metrics",
      "least_examples"
     ],
     "properties": {
      "work": {
       "type": "string",
       "enum": [
        "train",
        "evaluate"
       ]
      },
      "run_id": {
       "type": "string"
      },
      "round": {
       "type": "integer"
      },
      "wants_metrics": {
       "type": "boolean"
      },
      "least_examples": {
       "type": "integer"
      },
      "masks": {
       "anyOf": [
        {
         "type": "object",
         "required": [
          "keeper",
          "nonce",
          "fewest",
          "weighting"
         ],
         "properties": {
          "keeper": {
           "type": "string"
          },
          "nonce": {
           "type": "string"
          },
          "fewest": {
           "type": "integer"
          },
          "weighting": {
           "type": "string",
           "enum": [
            "examples",
            "uniform"
           ]
          },
          "version": {
           "type": "integer",
           "enum": [
            1,
            2
           ]
          }
         },
         "additionalProperties": false
        },
        {
         "type": "null"
        }
       ]
      },
      "is_last_round": {
       "type": "boolean"
      }
     },
     "additionalProperties": false
    },
    {
     "type": "null"
    }
   ]
  },
  "wants_omissions": {
   "type": "boolean"
  },
  "wants_supplement": {
   "type": "boolean"
  },
  "wants_histogram": {
   "type": "boolean"
  },
  "requires": {
   "type": "array",
   "items": {
    "type": "string"
   }
  },
  "deadline": {
   "type": "string"
  },
  "seconds": {
   "type": "number"
  },
  "heartbeat_seconds": {
   "type": "integer"
  }
 },
 "additionalProperties": false
} as const;

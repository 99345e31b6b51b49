"""The tutor, a process of its own: reads the courses' documents, judges what is asked, answers from them.

Where to find what:

    documents, pdftext, passages              reading documents
    encoder, index                            their passages, by meaning and by words
    question, relevance                       whether a question belongs to its course
    safety                                    whether a message suggests that its writer needs help
    retrieval                                 answering from passages
    generation, scheduler, tokenizer          answering by a language model, a class at once
    draft, evidence                           what of its words is shown
    openvino_engine, torch_engine             computing it, on a processor and on a GPU
    endpoint                                  a language model that another computer serves
    models, quantize, loading, published, download, sample    the language models of this machine
    worker                                    the process and its threads
    command                                   `lms-desktop tutor`
"""

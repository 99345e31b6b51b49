"""One module per question type. Each defines an `ItemBody`, which `items.AnyBody` lists."""

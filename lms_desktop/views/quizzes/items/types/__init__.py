"""The answer widget and the editor of each question type, which `registry` lists."""

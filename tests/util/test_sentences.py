import pickle

from gxsim.util.sentences import NodeName, Option, Sentence, gxsim_command, join_sentences, list_parts

LOSE = gxsim_command("lose", "n 1", Option("--runs", "24"))


def test_a_sentence_reads_as_in_the_shell():
    assert Sentence("Run ", LOSE, " with ", Option("-v"), ".") == "Run gxsim lose 'n 1' --runs 24 with -v."


def test_adding_and_joining_keep_the_parts():
    sentence = "If " + Sentence(NodeName("n1"), " fails") + ","
    assert join_sentences([sentence, "", LOSE]).parts == ("If ", NodeName("n1"), " fails", ",", " ", LOSE)


def test_plain_text_is_never_taken_for_a_command():
    assert list_parts("gxsim survive simulates outages") == ("gxsim survive simulates outages",)


def test_a_pickled_sentence_keeps_its_parts():
    assert pickle.loads(pickle.dumps(Sentence("Run ", LOSE))).parts == ("Run ", LOSE)

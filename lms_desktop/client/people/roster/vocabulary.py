"""The words that rosters use for their columns, roles and statuses.

`HEADINGS` has the Spanish, Portuguese, Arabic and Hindi headings of each `RosterField`, best first. These
only suggest a mapping, which the user checks. Case, accents and spaces do not matter. List and roll numbers
are left out, because they repeat in every class.
"""

from typing import Final

from lms_desktop.school.people.people import Role

HEADINGS: Final = {
    "name": (
        "nombre completo, nombre y apellido, nombre y apellidos, nombres y apellidos, apellido y nombre",
        "apellidos y nombre, apellidos y nombres, nombre del alumno, nombre del estudiante",
        "alumno, alumna, alumno/a, estudiante",
        "nome completo, nome do aluno, nome do estudante, aluno, aluna, estudante",
        "الاسم الكامل, الاسم الرباعي, الاسم الثلاثي, الاسم واللقب, الاسم والنسب",
        "اسم الطالب, اسم الطالبة, اسم التلميذ, الطالب",
        "पूरा नाम, छात्र का नाम, छात्रा का नाम, छात्र/छात्रा का नाम, विद्यार्थी का नाम",
    ),
    "first_name": (
        "primer nombre, nombres, nombre",
        "primeiro nome, nome",
        "الاسم الأول, الاسم الشخصي, الاسم",
        "पहला नाम, प्रथम नाम, नाम",
    ),
    "last_name": (
        "apellidos, apellido, apellido paterno, primer apellido, apellido 1",
        "sobrenome, último nome",
        "اسم العائلة, الاسم الأخير, الاسم العائلي, العائلة, اللقب, النسب",
        "उपनाम, अंतिम नाम, कुलनाम, सरनेम",
    ),
    "username": (
        "nombre de usuario, usuario",
        "nome de usuário, identificação de usuário, utilizador",
        "اسم المستخدم",
        "उपयोगकर्ता नाम, यूज़रनेम",
    ),
    "email": (
        "correo electrónico, correo, dirección de correo",
        "endereço de e-mail, correio eletrônico",
        "البريد الإلكتروني, عنوان البريد الإلكتروني",
        "ईमेल, ईमेल पता",
    ),
    "id": (
        "número de matrícula, nº de matrícula, nº matrícula, número de ID, número de control, legajo, NIA",
        "número de estudiante, número de alumno, código del estudiante, código del alumno",
        "número de identificação, código do aluno, RA",
        "رقم الطالب, رقم الطالبة, رقم التلميذ, كود الطالب, رقم القيد, رقم التسجيل, الرقم الأكاديمي",
        "प्रवेश संख्या, प्रवेश क्रमांक, नामांकन संख्या, पंजीकरण संख्या, छात्र संख्या, छात्र आईडी",
    ),
    "role": ("rol", "papel", "الدور", "भूमिका"),
    "classes": ("turma, turmas", "الصف, الفصل, الشعبة", "कक्षा"),
}

FURTHER_NAMES: Final = {
    "first_name": ("segundo nombre", "nome do meio", "اسم الأب, اسم الجد", "मध्य नाम"),
    "last_name": ("apellido materno, segundo apellido, apellido 2",),
}
"""Columns that continue a first or last name, in this order."""

ROLES: Final = {
    **dict.fromkeys(("student", "learner", "pupil", "eleve", "etudiant"), Role.STUDENT),
    **dict.fromkeys(("estudiante", "alumno", "alumna", "estudante", "aluno", "aluna"), Role.STUDENT),
    **dict.fromkeys(("طالب", "طالبه", "छात्र", "छात्रा", "विद्यार्थी"), Role.STUDENT),
    **dict.fromkeys(("profesor", "profesora", "docente", "professora"), Role.INSTRUCTOR),
    **dict.fromkeys(("معلم", "معلمه", "शिक्षक", "शिक्षिका"), Role.INSTRUCTOR),
    **dict.fromkeys(("instructor", "teacher", "editingteacher", "noneditingteacher"), Role.INSTRUCTOR),
    **dict.fromkeys(("classcoach", "facilitycoach", "ta", "aide", "faculty", "staff"), Role.INSTRUCTOR),
    **dict.fromkeys(("professor", "lecturer", "enseignant", "professeur"), Role.INSTRUCTOR),
    **dict.fromkeys(("administrator", "admin"), Role.ADMINISTRATOR),
}
"""Maps the normalised text of a role cell to a role. A row with any other text is reported."""

STATUSES: Final = {
    **dict.fromkeys(("active", "enrolled", "true", "yes", "1"), True),
    **dict.fromkeys(("inactive", "tobedeleted", "deleted", "suspended", "false", "no", "0"), False),
}
